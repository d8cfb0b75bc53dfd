"""A cluster with injected bugs: one fails a command on every node, and others fail on a single node.

A command that fails everywhere always gets INTERNAL, and affects nothing else. An error on a single node, in any
transaction and however often, must be invisible to callers, workers and readers.
"""

from collections.abc import Container, MutableMapping
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.cluster.maintenance.repair import WRONG
from konik.statemachine.entry import ClientId, Command, Result, ok
from konik.statemachine.rejection import Code
from tests.sim.clients import RETRYABLE, Call
from tests.sim.faults import Cause
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.world import Violation

BROKEN = "broken"
"""A definition whose name has this prefix fails on every node."""


class InjectedError(AssertionError):
    """The exception that an injected bug raises."""


class BrokenCall(Call):
    """A call that fails on every node."""


class BuggyNode(Node):
    cluster: "InternalErrors"

    def _start(self) -> None:
        super()._start()
        assert self.services is not None
        transactions = self.services.machine._transactions
        transactions.run = partial(self._step, transactions.run)

    def _step(self, transact: Any, progress: Any, context: Any, act: Any, subject: Any) -> Any:
        """Runs the transaction, and may raise an injected error at its end."""

        def buggy(context: Any, subject: Any) -> Any:
            done = act(context, subject)
            if isinstance(subject, Command) and is_broken(subject):
                raise InjectedError("on every node")
            if self.cluster.fails_now(self):
                raise InjectedError(f"on {self.name} alone")
            return done

        return transact(progress, context, buggy, subject)


def is_broken(command: Command) -> bool:
    """Returns whether the command is one that fails on every node."""
    if command.method != "PutExternalEventDef":
        return False
    return PutExternalEventDefRequest.FromString(command.request).name.startswith(BROKEN)


class InternalErrors(Nodes):
    node_class = BuggyNode

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self._rng = rng = Random(f"{seed}/defects")
        self._probability = rng.choice((0.001, 0.01))
        self._pause = rng.choice((0.01, 0.3))
        self._failed: Node | None = None

    def fails_now(self, node: Node) -> bool:
        """Decides whether `node` fails now. No other node fails until that one has recovered."""
        if not self.is_faulty or self._rng.random() >= self._probability:
            return False
        if self._failed is not None and self._failed.services is not None:
            applier = self._failed.services.applier
            if applier.halted or applier.doubted is not None:
                return False
        self._failed = node
        self.counts["errors on one node"] += 1
        self.world.note(node.name, "gets an injected error")
        return True

    def interpret(self, call: Call, sent_as: ClientId | None, result: Result) -> Result:
        if not isinstance(call, BrokenCall) or result.code in RETRYABLE:
            return result
        if result.code is not Code.INTERNAL:
            raise Violation(f"a command that fails on every node is answered with {result}")
        self.counts["internal errors answered"] += 1
        return ok(b"")

    def is_error(self, line: MutableMapping[str, Any]) -> bool:
        return super().is_error(line) and not isinstance(line.get("exc_info"), InjectedError) and line["event"] != WRONG

    def _start_faults(self) -> None:
        super()._start_faults()
        self._send_broken_commands()

    def _send_broken_commands(self) -> None:
        """Keeps sending commands that fail on every node."""
        if self.is_faulty:
            self.counts["broken"] += 1
            request = PutExternalEventDefRequest(name=f"{BROKEN}-{self.counts['broken']}")
            BrokenCall(self, "PutExternalEventDef", request, lambda _: None, once=True).send()
            self.world.after(self._rng.random() * 2 * self._pause, self._send_broken_commands)
