"""A rolling upgrade to an artificial later release, during calls, tasks and faults.

The later release knows one more version. Once that is active, RunWf counts the runs that it starts, and adds up a new
field of its request, a weight, which callers always send. The release also has a new index of all runs of a tenant,
which is filled in the background.

One node may be rolled back before the last is upgraded. Afterwards one may be started with the old release, and must
refuse to run. A separate random number generator picks the order and the times.
"""

from collections.abc import Container
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine import version
from konik.statemachine.indexing import index_keys, indexes
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.version import KNOWN, Change, UnknownVersion
from konik.statemachine.version.release import THIS, NewIndex, Release
from tests.contract.later_contract import with_field
from tests.sim.faults import Cause, stop
from tests.sim.guarantees import query
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.world import Violation

LATER: Final = KNOWN + 1
STARTED: Final = keys.META + b"started"
WEIGHED: Final = keys.META + b"weighed"
WEIGHT: Final = 3
REQUEST: Final[type[Any]] = with_field(RunWfRequest, "konik.v1.RunWfRequest", "weight")
INDEX: Final = {index_keys.letter(indexes.all_wf_runs("")): NewIndex(Change(LATER), tables.WF_RUNS, keys.WF_RUN)}

EARLIER: Final = THIS._replace(indexes=INDEX)
"""This release, as if it had no such index yet."""

POLL_SECONDS = 0.05
ROLLBACK_SECONDS = 1.0
"""How long the last member stays on the old release after its rollback."""


def later_release() -> Release:
    """Builds the release for each simulation, so that it includes a mutant's changes to METHODS."""
    before = METHODS["RunWf"]

    def run_wf(context: Any, request: Any) -> Any:
        if behaves_differently(context.txn):
            context.txn.put(STARTED, keys.long(started(context.txn) + 1))
        if request.weight:  # No version check is needed: the field is dropped until its version is active.
            context.txn.put(WEIGHED, keys.long(weighed(context.txn) + request.weight))
        return before.run(context, RunWfRequest.FromString(request.SerializeToString()))

    methods = {**METHODS, "RunWf": replace(before, request=REQUEST, run=run_wf)}
    return Release(LATER, methods, {"konik.v1.RunWfRequest.weight": LATER}, INDEX)


def behaves_differently(state: Readable) -> bool:
    return version.active(state) >= LATER


def started(state: Readable) -> int:
    return int.from_bytes(state.get(STARTED) or b"", "big")


def weighed(state: Readable) -> int:
    return int.from_bytes(state.get(WEIGHED) or b"", "big")


class UpgradedNode(Node):
    """A node that exits if its release does not know the active version."""

    cluster: "Upgrade"

    def start(self) -> None:
        try:
            super().start()
        except UnknownVersion as error:
            self.time.dead = True
            self.journal.crash()
            self.store.close()
            self.cluster.refused(self, error)

    def fail(self, error: BaseException) -> None:
        if not isinstance(error, UnknownVersion):
            super().fail(error)
        self.time.dead = True
        process = self.process

        def end() -> None:
            if self.process == process and self.services is not None:
                self.crash()
                self.cluster.refused(self, error)

        self.cluster.world.after(0.0, end)

    def after_entry(self, index: int, term: int, commands: int) -> None:
        self.cluster.applied(self, index)
        super().after_entry(index, term, commands)


class UpgradeStep(NamedTuple):
    """After the pause, the release is installed on the node, and the node is restarted."""

    node: Node
    release: Release
    pause: float


class Upgrade(Nodes):
    """Upgrades from this release to a later one. The upgrade is complete at the end of the first round."""

    node_class = UpgradedNode

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        for node in self.nodes:
            node.installed = node.release = EARLIER
        self.compares_states = True
        self._rng = rng = Random(f"{seed}/upgrade")
        self._later = later_release()
        self._steps = _steps(rng.sample(self.nodes, len(self.nodes)), self._later, rng)
        self._stepped: Node | None = None
        self.raised_at: int | None = None
        """The entry that has raised the version."""

    def encoded(self, request: Message) -> bytes:
        """Adds the later release's field, whichever release the nodes run."""
        raw = super().encoded(request)
        if not isinstance(request, RunWfRequest):
            return raw
        later = REQUEST.FromString(raw)
        later.weight = WEIGHT
        return super().encoded(later)

    # the operator

    def _start_faults(self) -> None:
        super()._start_faults()
        if self.raised_at is not None and self._rng.random() < 0.5:
            self._steps.append(UpgradeStep(self._rng.choice(self.nodes), EARLIER, self._rng.random()))
        self._schedule_step()

    def _schedule_step(self) -> None:
        """Starts the next step when the previous one is complete."""
        if self._is_step_complete() and self._steps:
            self.world.after(self._steps[0].pause, self._step)
        elif self._steps:
            self.world.after(POLL_SECONDS, self._schedule_step)

    def _step(self) -> None:
        node, release, _ = self._steps.pop(0)
        if release is EARLIER and self.raised_at is None and self._may_rise():
            self._schedule_step()
            return
        self._stepped, node.installed = node, release
        self.counts["nodes rolled back"] += self.raised_at is None and release is EARLIER
        self.world.note(node.name, "gets a release that knows version", release.known)
        self._restart(node)
        self._schedule_step()

    def _is_step_complete(self) -> bool:
        """Returns whether the last installed release is running, and no node overestimates a peer's version."""
        last = self._stepped
        if last is not None and (last.services is None or last.release is not last.installed):
            return False
        knows = {node.name: node.release.known for node in self.nodes}
        hellos = [hello for node in self.running() for hello in node.hellos.items()]
        return all(peer.machine_version <= knows[name] for name, peer in hellos)

    def _may_rise(self) -> bool:
        """Returns whether all current members have the later release, which rules out a rollback."""
        return all(node.installed is self._later for node in self.nodes if node not in self.joining)

    def _restart(self, node: Node) -> None:
        """Restarts the node. A node that is down restarts by itself."""
        seconds = self._rng.choice((0.01, 0.3)) * self._rng.random()
        if node.is_awake and self._rng.random() < 0.5:
            stop(self, node, seconds)
        elif node.services is not None:
            self.crash(node, seconds)

    # checks

    def applied(self, node: Node, index: int) -> None:
        """Checks that the version rises once, at the same entry on all nodes, and only when all members know it."""
        assert node.services is not None
        now = node.services.machine.version
        if now > node.release.known:
            raise Violation(
                f"{node.name} applies entry {index} with version {now}, but knows only {node.release.known}"
            )
        if now == LATER and self.raised_at is None:
            self.raised_at = index
            self.counts["versions raised during faults"] += self.is_faulty
            members = [other for other in self.nodes if other not in self.joining]
            if old := [other.name for other in members if other.release.known < LATER]:
                raise Violation(f"the version rises at entry {index}, and {old} do not know it")
        if (now == LATER) != (self.raised_at is not None and index >= self.raised_at):
            raise Violation(f"{node.name} has version {now} after entry {index}, but it rose at {self.raised_at}")

    def refused(self, node: Node, error: BaseException) -> None:
        """Checks that only an old release refuses the active version, and installs the later one again."""
        self.world.note(node.name, "refuses", error)
        if self.raised_at is None or node.release.known == LATER:
            raise Violation(f"{node.name} with version {node.release.known} exits: {error}")
        self.counts["old releases refused"] += 1
        node.installed = self._later
        self.world.after(POLL_SECONDS, node.start)

    def on_add_refused(self, newcomer: Node, rejection: Rejection) -> None:
        """Installs the later release if the node was refused for its version.

        If it is installed already, the leader has not seen the new process yet.
        """
        if "knows only up to" in rejection.message and newcomer.release.known < LATER:
            if self.raised_at is None:
                raise Violation(f"{newcomer.name}, which knows {newcomer.release.known}, is refused: {rejection}")
            self.counts["old releases not admitted"] += 1
            newcomer.installed = self._later
            self._restart(newcomer)

    def _is_done(self) -> bool:
        services = [node.services for node in self.nodes if node.services is not None]
        versions = {it.machine.version for it in services}
        if self._steps or len(services) < len(self.nodes) or versions != {LATER}:
            return False
        if not super()._is_done():
            return False
        if query(services[0].machine, "SearchWfRun", SearchWfRunRequest()).code is Code.UNAVAILABLE:
            return False  # The index is not complete yet.
        count, weight = started(self.nodes[0].store), weighed(self.nodes[0].store)
        if weight != count * WEIGHT:
            raise Violation(f"{count} runs started under the later version, but their weight is {weight}")
        self.counts["WfRuns that the later release has counted"] = count
        return True

    def _unfinished(self) -> str:
        knows = {node.name: (node.release.known, node.installed.known) for node in self.nodes}
        return f"{super()._unfinished()}; raised at {self.raised_at}, steps left {len(self._steps)}, known {knows}"


def _steps(order: list[Node], later: Release, rng: Random) -> list[UpgradeStep]:
    """Plans the upgrade of one node after the other. In half of the seeds, one is rolled back before the last step."""
    pause = rng.choice((0.1, 0.4, 1.0))
    steps = [UpgradeStep(node, later, rng.random() * pause) for node in order]
    if rng.random() < 0.5:
        back = rng.randrange(len(order) - 1)
        steps.insert(rng.randrange(back + 1, len(order)), UpgradeStep(order[back], EARLIER, rng.random() * pause))
        steps.append(UpgradeStep(order[back], later, ROLLBACK_SECONDS))
    return steps
