"""A cluster whose code has defects: one that fails a command on every node, and some that strike one node alone.

What fails everywhere is answered INTERNAL, always, and nothing else suffers. Whatever strikes one node alone, in any
step and however often, nobody may notice: not callers, not workers, not who reads.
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
from tests.sim.clients import AGAIN, Call
from tests.sim.faults import Cause
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.world import Violation

BROKEN = "broken"
"""A definition whose name begins like that fails on every node."""


class Planted(AssertionError):
    """The defect."""


class Broken(Call):
    """A call that meets the defect of every node."""


class DefectiveNode(Node):
    cluster: "Defects"

    def _start(self) -> None:
        super()._start()
        assert self.services is not None
        machine = self.services.machine
        machine._transact = partial(self._step, machine._transact)

    def _step(self, honest: Any, progress: Any, context: Any, act: Any, subject: Any) -> Any:
        """Does the work, and shows a defect then."""

        def defective(context: Any, subject: Any) -> Any:
            done = act(context, subject)
            if isinstance(subject, Command) and is_broken(subject):
                raise Planted("on every node")
            if self.cluster.strikes(self):
                raise Planted(f"on {self.name} alone")
            return done

        return honest(progress, context, defective, subject)


def is_broken(command: Command) -> bool:
    """Whether it is a call that meets the defect of every node."""
    if command.method != "PutExternalEventDef":
        return False
    return PutExternalEventDefRequest.FromString(command.request).name.startswith(BROKEN)


class Defects(Nodes):
    node_class = DefectiveNode

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self._chance = chance = Random(f"{seed}/defects")
        self._often = chance.choice((0.001, 0.01))
        self._pause = chance.choice((0.01, 0.3))
        self._struck: Node | None = None

    def strikes(self, node: Node) -> bool:
        """Whether `node` fails just now. As long as it has not got over that, no other one does."""
        if not self.is_faulty or self._chance.random() >= self._often:
            return False
        if self._struck is not None and self._struck.services is not None:
            applier = self._struck.services.applier
            if applier.halted or applier.doubted is not None:
                return False
        self._struck = node
        self.counts["struck alone"] += 1
        self.world.note(node.name, "is struck")
        return True

    def understood(self, call: Call, sent_as: ClientId | None, result: Result) -> Result:
        if not isinstance(call, Broken) or result.code in AGAIN:
            return result
        if result.code is not Code.INTERNAL:
            raise Violation(f"what fails on every node is answered {result}")
        self.counts["defects answered"] += 1
        return ok(b"")

    def is_flaw(self, line: MutableMapping[str, Any]) -> bool:
        return super().is_flaw(line) and not isinstance(line.get("exc_info"), Planted) and line["event"] != WRONG

    def _suffer(self) -> None:
        super()._suffer()
        self._break()

    def _break(self) -> None:
        """One command after the other that fails on every node."""
        if self.is_faulty:
            self.counts["broken"] += 1
            request = PutExternalEventDefRequest(name=f"{BROKEN}-{self.counts['broken']}")
            Broken(self, "PutExternalEventDef", request, lambda _: None, once=True).send()
            self.world.after(self._chance.random() * 2 * self._pause, self._break)
