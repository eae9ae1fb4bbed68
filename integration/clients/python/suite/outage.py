"""The scenario no-quorum of integration/clients/README.md."""

import contextlib

from .locks.base import TTL, NotOffered
from .world import World


def compare(servers, kind):
    """The result and its detail."""
    plain, proxy = servers
    seen = answers(proxy, proxy, kind)
    if not seen:
        return "pass", ""
    control = answers(plain, proxy, kind)
    return "pass" if set(seen) <= set(control) else "differs", f"proxy: {seen}; plain: {control}"


def answers(server, runner, kind):
    """The calls that returned, or said that another holds the lock, instead of failing."""
    world = World(server, kind)
    held, free = world.lock(), world.lock(part="free")
    world.acquire("A", held)
    if world.wrong:
        raise RuntimeError(f"{kind.library}: {world.notes}")
    calls = {"acquire": free.acquire}
    with contextlib.suppress(NotOffered):
        calls |= held.queries()
    with contextlib.suppress(NotOffered):
        calls |= {way: lambda extend=extend: extend(TTL) for way, extend in held.extensions().items()}
    calls["release"] = held.release
    seen = []
    with runner.outage():
        for name, call in calls.items():
            outcome = world.call(name, call)
            if outcome.error is None or isinstance(outcome.error, kind.held_by_another):
                seen.append(world.notes[-1])
    world.close()
    return seen
