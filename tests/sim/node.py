"""One simulated node: the real driver, services and store on a simulated clock, log disk and network.

Its disks survive a crash. Everything else is lost with the process.
"""

import shutil
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from google.protobuf.message import Message as ProtoMessage

from konik.cluster.config.address import Address
from konik.cluster.consensus.driver import Driver, core_from_disk
from konik.cluster.consensus.network import PROTOCOL_VERSION, Frame, Hello, Peer
from konik.cluster.data_directory import STATE_DIRECTORY
from konik.cluster.journal.records import CorruptLog
from konik.cluster.peers import frames
from konik.cluster.peers.admission import Admission, NotAMember, admit, counts
from konik.cluster.peers.wire import LENGTH_BYTES, Wire
from konik.cluster.raft.invariant import BrokenInvariant
from konik.cluster.raft.membership import FOUNDER, Member, Membership, unpack
from konik.cluster.raft.messages import Message
from konik.cluster.replica.frontend import Call, Frontend
from konik.cluster.replica.services import Services
from konik.cluster.store.checkpoint import Checkpointer, CheckpointSettings
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.errors import StoreError
from konik.cluster.store.log_compaction import FreshCheckpoints, LogCompactor
from konik.cluster.store.snapshot_jobs import StoreSnapshots
from konik.cluster.store.startup import open_store
from konik.cluster.store.thread import StateThread
from konik.statemachine.entry import Process, Result
from konik.statemachine.version.release import THIS
from tests.sim.disk import Disk, SimJournal
from tests.sim.world import Event, NodeTime, Violation, World

if TYPE_CHECKING:
    from tests.sim.nodes import Nodes

CLUSTER = b"c" * 16
MAP_BYTES = 64 << 20
SCRUB_RECORDS = 1000
GENERAL_NODE = "B"
"""Its straight path is off, so each comparison of states also compares the two paths."""

WIRE = Wire(frames.FIELDS)


class SkewedTime(NodeTime):
    """The clock and scheduler of a process whose wall clock is offset and drifts."""

    def __init__(self, world: World, skew_seconds: float, rate: float, fatal: Callable[[StoreError], None]) -> None:
        """`fatal` gets each StoreError that a callback raises, like the exception handler of a server's loop."""
        super().__init__(world, rate)
        self._skew_seconds, self._fatal = skew_seconds, fatal
        self.context: Callable[[], AbstractContextManager[None]] = nullcontext
        """Each event of the process runs in this context."""

    def wall(self) -> float:
        return super().wall() + self._skew_seconds

    def step(self, seconds: float) -> None:
        """Steps the wall clock forwards or backwards."""
        self._skew_seconds += seconds

    def _happen(self, event: Event) -> None:
        try:
            with self.context():
                super()._happen(event)
        except StoreError as error:
            self._fatal(error)


class SlowThread(Executor):
    """Runs the jobs of the state's thread in virtual time. A job may finish just before a crash, unreported."""

    def __init__(self, time: NodeTime, seconds: Callable[[], float]) -> None:
        self._time, self._seconds = time, seconds
        self._pending: Callable[[], None] | None = None

    def submit(self, job: Callable[..., Any], /, *args: Any, **kwargs: Any) -> "Future[Any]":
        future: Future[Any] = Future()

        def run() -> None:
            self._pending = None
            try:
                result = job(*args, **kwargs)
            except Exception as error:
                future.set_exception(error)
            else:
                future.set_result(result)

        self._pending = run
        self._time.after(self._seconds(), run)
        return future

    def crash(self, has_run: bool) -> None:
        if has_run and self._pending is not None:
            self._pending()


class Node:
    """One member. `services` is None while its process is down."""

    def __init__(self, cluster: "Nodes", name: str, directory: Path) -> None:
        self.cluster, self.name, self.directory = cluster, name, directory
        self.services: Services | None = None
        self.installed = self.release = THIS
        """The release that its next process will run, and the one that its latest process runs."""
        self.belongs_to = CLUSTER
        self._format(name.encode() * 16, Membership.of(*cluster.names))

    def _format(self, identity: bytes, founders: Membership) -> None:
        """Creates an empty data directory."""
        self.disk = Disk()
        self.is_corrupted = False
        self.identity, self.founders = identity, founders
        self.met: dict[str, bytes] = {}
        """The identity of each founder's data directory, from the first connection to it."""

    @property
    def state(self) -> Path:
        """The directory of its state."""
        return self.directory / STATE_DIRECTORY

    @property
    def is_founder(self) -> bool:
        me = self.founders.get(self.name)
        return me is not None and not me.directory

    def lose_disk(self, identity: bytes) -> None:
        """Replaces the disk by an empty data directory with that identity. The node must join again."""
        assert self.services is None
        shutil.rmtree(self.state, ignore_errors=True)
        newcomer = Member(self.name, False, identity.hex())
        self._format(identity, Membership.of(*self.cluster.names).including(newcomer))

    @property
    def running_process(self) -> Process | None:
        return None if self.services is None else self.process

    @property
    def is_awake(self) -> bool:
        return self.services is not None and self.time.suspended_until <= self.cluster.world.now

    @property
    def is_dying(self) -> bool:
        """Whether it has detected corruption, and its process has not ended yet."""
        return self.services is not None and self.time.dead

    # the process

    def start(self) -> None:
        if self.services is None:
            try:
                self._start()
            except (CorruptLog, StoreError, BrokenInvariant) as error:
                self.on_corruption_detected(error)

    def _start(self) -> None:
        cluster, world = self.cluster, self.cluster.world
        self.time = time = SkewedTime(world, cluster.skew_seconds(), world.rate(cluster.drift), self.fail)
        self.process = Process(self.name, world.random.randbytes(16))
        self.release = self.installed
        self.hellos: dict[str, Peer] = {}
        self.admissions: dict[str, Admission] = {}
        """The admission of each connected peer."""
        self.journal = SimJournal(self.disk, time, world, cluster.sync_seconds, lambda *_: None, cluster.tails)
        self.store = open_store(self.state, self.belongs_to, self.name, map_bytes=MAP_BYTES)
        self.executor = SlowThread(time, cluster.thread_seconds)
        background = SlowThread(time, cluster.copy_seconds)
        self.thread = StateThread(lambda work, *args: time.call_soon(partial(work, *args)), self.executor, background)
        settings = CheckpointSettings(commands_max=cluster.checkpoint_commands, seconds_max=5.0)
        self.checkpointer = Checkpointer(
            self.store, self.thread, time, time, on_fatal=self.fail, settings=settings, pause=lambda: None
        )
        found = self.store.checkpoint
        self.services = Services(
            self.process,
            self.store,
            (found.index, found.term),
            time,
            time,
            make_driver=self._make_driver,
            peer=lambda name: self.hellos.get(name) if self.admissions.get(name) is Admission.MEMBER else None,
            ahead=self._ahead,
            met=lambda name: self.identity if name == self.name else self.met.get(name),
            client_address=lambda member: Address("localhost", 1),
            when_checkpointed=lambda then: self.fresh_checkpoints.when_taken(then),
            on_membership=self._on_membership,
            after_entry=self.after_entry,
            on_accepted=lambda accepted: None,
            fatal=self.fail,
            release=self.release,
            straight_path=self.name != GENERAL_NODE,
            random_bytes=lambda size: (self.process.nonce * size)[:size],
        )
        self.fresh_checkpoints = FreshCheckpoints(self.store, self.services.applier, self._start_checkpoint)
        self.compactor = LogCompactor(
            self.checkpointer,
            self.fresh_checkpoints,
            self._start_checkpoint,
            self.services.driver,
            tail_entries=cluster.tail_entries,
            log_bytes=cluster.settings.log_bytes,
        )
        cluster.corruption.on_accepted(self.disk)
        self.services.applier.slice_seconds = cluster.slice_seconds
        self.services.maintenance.duties.node_loss_seconds = cluster.node_loss_seconds
        world.note(self.name, "start", self.process.nonce.hex()[:4], "state", found.index, "log", self.disk.last[:2])
        self.services.start()
        cluster.network.join(self.name)

    def _membership_on_disk(self) -> Membership:
        found = self.store.checkpoint.meta.get(MEMBERS)
        return self.founders if found is None else unpack(found)

    @property
    def _directories(self) -> tuple[str, ...]:
        own = self.identity.hex()
        return (own, *FOUNDER) if self.is_founder else (own,)

    def _make_driver(self, services: Services) -> Driver:
        cluster, found = self.cluster, self.store.checkpoint
        core = core_from_disk(
            self.name,
            self._directories,
            self._membership_on_disk(),
            cluster.settings,
            self.journal,
            (found.index, found.term),
            self.time.monotonic(),
            cluster.world.random.random(),
        )
        self.copies = StoreSnapshots(self.store, self.thread, services.applier, self._on_snapshot_failed, self.fail)
        return Driver(
            core,
            self.journal,
            self,
            self.copies,
            clock=self.time,
            scheduler=self.time,
            chance=cluster.world.random.random,
            on_committed=services.applier.feed,
            on_read=services.on_read,
            on_change=self._on_change,
            on_installed=self._on_installed,
            on_peer_message=services.on_peer_message,
            fatal=self.fail,
        )

    def crash(self) -> None:
        if self.services is None:
            return
        world = self.cluster.world
        world.note(self.name, "crash")
        self.cluster.counts["crashes"] += 1
        self.services.driver.stop()
        self.services, self.time.dead = None, True
        self.executor.crash(has_run=world.chance(0.5))
        self.store.close()
        if what := self.cluster.corruption.crash(self.disk, self.journal, self.store.image.path):
            world.note(self.name, "disk", what)
        self.cluster.network.leave(self.name, noticed=world.chance(self.cluster.network.conditions.notice))

    def submit(
        self, call: Call, request: bytes, done: Callable[[Result], None], seconds: float
    ) -> Callable[[], object]:
        """See `clients.Server`."""
        services, number = self.services, 0
        assert services is not None
        with suppress(StoreError):  # The node has died of this error.
            number = Frontend(services).submit(call, request, done, seconds)
        return partial(services.callers.proposer.abandon, number)

    def read(self, method: str, request: ProtoMessage, then: Callable[[str, Result], None]) -> None:
        """Answers a query of the first tenant once the state is current. `then` gets the node's name and the answer."""
        services = self.services
        assert services is not None

        def current() -> None:
            with suppress(StoreError):  # The node has died of this error.
                then(
                    self.name,
                    services.callers.reader.query(method, "default", "anonymous", request.SerializeToString()),
                )

        services.callers.reads.when_current(current)

    def scrub(self) -> None:
        """Reads the whole state, as a server does in the background."""
        try:
            while not self.store.scrub(SCRUB_RECORDS):
                pass
        except StoreError as error:
            self.fail(error)
        else:
            self.cluster.corruption.on_scrubbed(self.disk, self.store.image._read.get)

    def on_corruption_detected(self, error: Exception) -> None:
        """The node has detected corruption. An operator restarts it with an empty disk."""
        if self.is_corrupted:
            return
        self.is_corrupted = self.time.dead = True
        corruption = self.cluster.corruption
        corruption.on_refused(self.disk, error)
        self.cluster.world.note(self.name, "detects corruption", repr(error))
        if self.services is None:
            self.store.close()
        self.cluster.lose_disk(self, corruption.rng.randbytes(16), corruption.rng.choice((0.1, 1.0, 3.0)))

    def fail(self, error: BaseException) -> None:
        """Handles a fatal error. The node stops working at once, and its process ends after the current event."""
        if not isinstance(error, StoreError):
            raise Violation(f"{self.name} fails: {error!r}") from error
        self.time.dead = True
        self.cluster.world.after(0.0, partial(self.on_corruption_detected, error))

    # callbacks

    def send(self, peer: str, frame: Frame) -> bool:
        if not isinstance(frame, Message):
            frame = WIRE.decode(WIRE.encode(frame)[LENGTH_BYTES:])
            if self.cluster.breaks():
                self.cluster.world.after(0.0, partial(self.cluster.network.disconnect, self.name, peer))
        return self.cluster.network.send(self.name, peer, frame)

    def hello(self) -> Hello:
        """Returns its handshake."""
        assert self.services is not None
        since = self.services.driver.core.membership_since
        nonce = self.process.nonce
        return Hello(
            PROTOCOL_VERSION,
            self.belongs_to,
            self.name,
            self.identity,
            nonce,
            1,
            "",
            self.release.known,
            "",
            self.is_founder,
            since,
        )

    def accepts(self, hello: Hello) -> bool:
        """Returns whether it admits the peer that sends this handshake."""
        assert self.services is not None
        if hello.cluster != self.belongs_to:
            return False
        core, peer = self.services.driver.core, hello.node
        try:
            found = admit(hello, core.membership, core.membership_since, self.met.get(peer))
        except NotAMember:
            self.services.maintenance.members.on_applicant(hello)
            return False
        self.admissions[peer] = found
        if found is Admission.MEMBER and hello.founder:
            self.met.setdefault(peer, hello.directory)
        return True

    def _ahead(self, name: str) -> Hello | None:
        other = self.cluster.node(name)
        connected = name in self.hellos and other.services is not None
        return other.hello() if connected and self.admissions[name] is Admission.AHEAD else None

    def accepts_frame(self, peer: str, frame: Frame) -> bool:
        """Returns whether the peer's admission allows this frame."""
        return counts(frame, self.admissions[peer])

    def _on_membership(self, membership: Membership, since: int) -> None:
        """Checks each connected peer's admission again, because the membership has changed."""
        for peer in [*self.hellos]:
            other = self.cluster.node(peer)
            if other.services is None or not self.accepts(other.hello()):
                self.cluster.network.disconnect(self.name, peer)

    def on_connection(self, peer: str, hello: Peer | None) -> None:
        """The connection to that process of `peer` is open, or it is lost if `hello` is None."""
        if self.services is None:
            return
        if hello is None:
            self.hellos.pop(peer, None)
        else:
            self.hellos[peer] = hello
        self.services.driver.connected(peer, hello is not None)
        self.services.on_connection(peer, hello is not None)

    def after_entry(self, index: int, term: int, commands: int) -> None:
        if self.cluster.compares_states:
            fold = self.store.begin_checksum()
            for _ in fold:
                pass
            self.cluster.guarantees.state(self.name, index, fold.sum)
        self.compactor.applied(index, term, commands)

    def _start_checkpoint(self, index: int, term: int) -> None:
        assert self.services is not None
        meta = {MEMBERS: self.services.driver.core.membership_at(index).pack()}
        self.checkpointer.start(index, term, meta, self._on_checkpointed)

    def _on_checkpointed(self, checkpoint: Checkpoint) -> None:
        self.cluster.counts["checkpoints"] += 1
        self.compactor.checkpointed(checkpoint.index)

    def _on_change(self) -> None:
        assert self.services is not None
        core = self.services.driver.core
        self.cluster.world.note(self.name, core.role.value, "term", core.term, "leader", core.leader)
        self.services.on_change()

    def _on_installed(self, index: int, term: int) -> None:
        assert self.services is not None
        self.cluster.world.note(self.name, "installed", index)
        self.cluster.counts["snapshots installed"] += 1
        self.services.on_installed(index, term)
        self.fresh_checkpoints.poll()

    def _on_snapshot_failed(self, error: BaseException) -> None:
        self.cluster.world.note(self.name, "snapshot failed", repr(error))
        self.cluster.counts["snapshots failed"] += 1
