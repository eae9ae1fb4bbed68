"""Runs redis-py's Lock. ../agent.go describes the protocol."""

import socketserver
import sys
from dataclasses import dataclass

from redis import Redis, RedisCluster, Sentinel
from redis.cluster import ClusterNode
from redis.exceptions import LockNotOwnedError
from redis.lock import Lock


@dataclass
class Client:
    redis: Redis | RedisCluster
    ttl_seconds: float


clients: dict[str, Client] = {}


def connect(mode: str, addresses: str) -> Redis | RedisCluster:
    pairs = (address.split(":") for address in addresses.split(","))
    nodes = [(host, int(port)) for host, port in pairs]
    if mode == "sentinel":
        return Sentinel(nodes).master_for("mymaster")
    if mode == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes])
    return Redis(*nodes[0])


class Connection(socketserver.StreamRequestHandler):
    lock: Lock

    def handle(self) -> None:
        for line in self.rfile:
            self.wfile.write(f"{self.answer(line.decode().split())}\n".encode())

    def answer(self, words: list[str]) -> str:
        try:
            return "yes" if self.run(words) else "no"
        except LockNotOwnedError:
            return "no"
        except Exception as error:  # noqa: BLE001 - the observer counts every failure
            return " ".join(["error", type(error).__name__, *str(error).split()])

    def run(self, words: list[str]) -> bool:
        match words:
            case ["open", name, _, ttl, mode, addresses]:
                clients[name] = Client(connect(mode, addresses), int(ttl) / 1000)
            case ["acquire", name, key]:
                client = clients[name]
                self.lock = client.redis.lock(key, timeout=client.ttl_seconds)
                return self.lock.acquire(blocking=False)
            case ["release"]:
                self.lock.release()
            case ["close", name]:
                clients.pop(name).redis.close()
            case _:
                raise ValueError(f"unknown request {words}")
        return True


class Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = 1024


Server(sys.argv[1], Connection).serve_forever()
