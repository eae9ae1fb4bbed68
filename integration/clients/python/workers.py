"""Workers with redis-py's Lock. ../../e2e/failover_proxy_failure_workers_test.go describes the protocol."""

import os
import sys
import threading
import time
from pathlib import Path

from redis import Redis, RedisError
from redis.sentinel import Sentinel

SIGNALS = Path(os.environ["SIGNALS"])
HOLD = int(os.environ["HOLD_MS"]) / 1000
PAUSE = int(os.environ["PAUSE_MS"]) / 1000
TTL = 600


class Worker:
    def __init__(self, client: Redis, name: str) -> None:
        self.name = name
        self.lock = client.lock(name, timeout=TTL)

    def run(self) -> None:
        while not (SIGNALS / "finish").exists():
            self.cycle()
        self.report("done")

    def cycle(self) -> None:
        is_holder = "holder" in self.name
        held = self.acquire()
        if is_holder:
            self.obey_stop(held)
        if held:
            time.sleep(HOLD)
            self.release()
        time.sleep(PAUSE)
        if not is_holder:
            self.obey_stop(False)

    def acquire(self) -> bool:
        try:
            held = self.lock.acquire(blocking=False)
        except RedisError as error:
            self.report(f"error in acquire: {error!r}")
            return False
        self.report("ok")
        return held

    def release(self) -> None:
        began = time.monotonic()
        try:
            self.lock.release()
        except RedisError as error:
            self.report(f"error in release: {error!r}")
        self.report(f"release took {(time.monotonic() - began) * 1000:.0f}ms")

    def obey_stop(self, held: bool) -> None:
        stop = SIGNALS / "stop"
        if stop.exists():
            self.report("stopped with the lock" if held else "stopped without the lock")
        while stop.exists():
            time.sleep(0.01)

    def report(self, event: str) -> None:
        # One write keeps the lines of different threads apart.
        os.write(sys.stdout.fileno(), f"{self.name} {event}\n".encode())


def main() -> None:
    addresses = [address.split(":") for address in os.environ["SENTINELS"].split(",")]
    sentinel = Sentinel([(host, int(port)) for host, port in addresses])
    for name in sys.argv[1:]:
        # With a shared pool, chance would decide which worker gets which connection.
        client = sentinel.master_for("mymaster", password=os.environ["PASSWORD"])
        threading.Thread(target=Worker(client, name).run).start()


if __name__ == "__main__":
    main()
