"""Applies logs with state machine version 2, under this release's interpreter or an earlier one's.

As a program, it reads pickled logs from standard input, and writes their pickled outcomes to standard output.
"""

import hashlib
import pickle
import sys

from konik.statemachine.entry import Batch, Command, CommandId
from konik.statemachine.machine import Machine
from konik.statemachine.version import KEY
from konik.testing.engine import MemoryView

VERSION = 2


def outcomes(log):
    """Yields the results of each entry, and a digest of the state after it.

    An entry is its time in milliseconds, and a list of commands. A command is its method and its serialised request.
    """
    view = MemoryView()
    view.put(KEY, VERSION.to_bytes(4, "big"))
    machine = Machine(view, lambda index, command, error: None)
    machine.begin_term(1, 1)
    for index, (time_ms, requests) in enumerate(log, 2):
        commands = [
            Command(method, "default", "anonymous", CommandId("node", b"n" * 16, index * 100 + number), None, request)
            for number, (method, request) in enumerate(requests)
        ]
        outputs = machine.apply(index, Batch(VERSION, time_ms, (), tuple(commands)))
        results = [(each.result.code.name, *each.result[1:3]) for each in outputs if each.result is not None]
        state = hashlib.sha256()
        for key, value in view.items():
            state.update(b"%d %d %b%b" % (len(key), len(value), key, value))
        yield results, state.hexdigest()


if __name__ == "__main__":
    pickle.dump([list(outcomes(log)) for log in pickle.load(sys.stdin.buffer)], sys.stdout.buffer)
