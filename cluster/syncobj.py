"""The private parts of pysyncobj that Konik uses, and the methods that Konik disables.

Konik runs its own protocol inside the classes of pysyncobj 0.3.17. A table lists each private name that it uses, with
the reason, and startup checks that they all exist. Each method that would bypass Konik's consensus raises an error
instead, and so does the library's use of pickle.
"""

from collections.abc import Mapping
from typing import Any, NoReturn

import pysyncobj
import pysyncobj.pickle
import pysyncobj.serializer
import pysyncobj.syncobj
import pysyncobj.tcp_connection
import pysyncobj.version

PYSYNCOBJ_VERSION = "0.3.17"

PRIVATE: Mapping[str, str] = frozendict(
    {
        "raftLog": "replaced by Konik's journal; getStatus shows its length",
        "otherNodes": "shown by getStatus",
        "raftState": "shown by getStatus",
        "raftLeader": "shown by getStatus",
        "raftNextIndex": "shown by getStatus",
        "raftMatchIndex": "shown by getStatus",
        "leaderCommitIndex": "shown by getStatus",
        "onNodeConnected": "notes a connection, for hasQuorum and getStatus",
        "onNodeDisconnected": "notes that a connection is lost, for the same",
    }
)
"""Private attributes of SyncObj that `SyncObjAdapter` reads or sets, without their prefix, and why."""


DISABLED: Mapping[str, str] = frozendict(
    {
        "_applyCommand": "propose through the driver",
        "_checkCommandsToApply": "propose through the driver",
        "_onTick": "the driver takes turns",
        "_autoTickThread": "the driver takes turns",
        "doTick": "the driver takes turns",
        "addOnTickCallback": "the driver calls back",
        "removeOnTickCallback": "the driver calls back",
        "addNodeToCluster": "members change by log entries",
        "removeNodeFromCluster": "members change by log entries",
        "_addNodeToCluster": "members change by log entries",
        "_removeNodeFromCluster": "members change by log entries",
        "setCodeVersion": "the active version is part of the replicated state",
        "_setCodeVersion": "the active version is part of the replicated state",
        "forceLogCompaction": "the store makes checkpoints",
        "_forceLogCompaction": "the store makes checkpoints",
        "destroy_synchronous": "stop the driver, then close transport and journal",
        "_doDestroy": "stop the driver, then close transport and journal",
        "_SyncObj__onMessageReceived": "messages go to the driver",
        "_SyncObj__sendAppendEntries": "the core decides what is sent",
        "_SyncObj__sendNextNodeIdx": "the core decides what is sent",
        "_SyncObj__onBecomeLeader": "the core elects",
        "_SyncObj__setCurrentTerm": "the core elects",
        "_SyncObj__setState": "the core elects",
        "_SyncObj__applyLogEntries": "the driver delivers committed entries",
        "_SyncObj__doApplyCommand": "the driver delivers committed entries",
        "_SyncObj__deleteEntriesFrom": "the core truncates",
        "_SyncObj__deleteEntriesTo": "the log is compacted after a checkpoint",
        "_SyncObj__changeCluster": "members change by log entries",
        "_SyncObj__doChangeCluster": "members change by log entries",
        "_SyncObj__updateClusterConfiguration": "members change by log entries",
        "_SyncObj__loadDumpFile": "the store loads the state",
        "_SyncObj__tryLogCompaction": "the store makes checkpoints",
    }
)
"""Methods of SyncObj that belong to its own protocol, or would bypass Konik's, and what takes their place."""


class Disabled(Exception):
    """A method of pysyncobj was called that would bypass Konik's consensus."""


def disabled(name: str, instead: str) -> Any:
    """A method that raises Disabled. To be used in a class body; `instead` says what to do instead."""

    def method(*_: object, **__: object) -> NoReturn:
        raise Disabled(f"{name} would bypass consensus: {instead}")

    method.__name__ = method.__qualname__ = name
    method.__doc__ = f"Raises Disabled: {instead}."
    return method


def disable_methods(replica: type[pysyncobj.SyncObj]) -> None:
    """Replace each method that `DISABLED` names by one that raises Disabled, even if the library itself calls it."""
    for name, instead in DISABLED.items():
        setattr(replica, name, disabled(name, instead))


class NoPickle:
    """Replaces pickle in pysyncobj's modules. Bytes from a peer or a disk must never become code."""

    dump = staticmethod(disabled("pickle.dump", "nothing is pickled"))
    dumps = staticmethod(disabled("pickle.dumps", "nothing is pickled"))
    load = staticmethod(disabled("pickle.load", "nothing is unpickled"))
    loads = staticmethod(disabled("pickle.loads", "nothing is unpickled"))
    to_bytes = staticmethod(disabled("pickle.to_bytes", "nothing is pickled"))


PICKLING_MODULES = (pysyncobj.syncobj, pysyncobj.serializer, pysyncobj.tcp_connection)
"""The modules of the library that use pickle."""


def disable_pickle() -> None:
    """Let the library raise Disabled whenever it uses pickle, in the whole process."""
    for module in PICKLING_MODULES:
        module.pickle = NoPickle


def check_library(replica: pysyncobj.SyncObj) -> None:
    """Raise RuntimeError unless the release of pysyncobj that `SyncObjAdapter` was written for is installed."""
    if pysyncobj.version.VERSION != PYSYNCOBJ_VERSION:
        raise RuntimeError(f"pysyncobj {pysyncobj.version.VERSION} is installed, Konik needs {PYSYNCOBJ_VERSION}")
    missing = [name for name in PRIVATE if not hasattr(replica, private(name))]
    if missing:
        raise RuntimeError(
            f"pysyncobj {PYSYNCOBJ_VERSION} lacks the attributes {missing}: install the published release"
        )


def private(name: str) -> str:
    """The full name of a private attribute of SyncObj."""
    return f"_SyncObj__{name}"
