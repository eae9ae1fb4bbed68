"""A base for libraries that store a timestamp instead of setting a TTL."""

from typing import ClassVar

from .base import Lock


class TimestampedLock(Lock):
    """Each client compares the holder's timestamp with its own timeout.

    Applications configure one timeout for all clients. The scenarios give each
    holder a TTL, so all clients use that of the last holder.
    """

    key_expires = False
    _timeouts: ClassVar[dict[str, float]] = {}

    @property
    def timeout(self):
        return self._timeouts.get(self.name, self.ttl)

    def note_acquired(self):
        self._timeouts[self.name] = self.ttl
