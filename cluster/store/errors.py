"""The errors of the store. They concern only one replica, so they must never become a command's result."""


class StoreError(Exception):
    """The stored state cannot be used; the message says why."""


class CorruptState(StoreError):
    """The stored state is damaged. The replica must stop serving and be rebuilt from the others."""


def damaged_at(key: bytes, reason: object) -> CorruptState:
    return CorruptState(f"the state is damaged at key {key!r:.200} and must be rebuilt: {reason}")


class ForeignState(StoreError):
    """The stored state belongs to another cluster or another node."""


class UnknownStateFormat(StoreError):
    """The stored state has a format that this release neither reads nor migrates."""


class UnsupportedLibrary(UnknownStateFormat):
    """The installed lmdb package has other internals than Konik expects. That says nothing about the stored state."""


class SnapshotRefused(StoreError):
    """A snapshot cannot be installed: it is damaged, from another cluster, or not newer than this state."""


class ReadStopped(Exception):
    """A background read has not finished, for a reason that says nothing about the state."""
