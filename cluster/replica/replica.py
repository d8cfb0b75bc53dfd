"""Assembles one replica from its files, sockets and event loop, and starts and stops it.

The parts that do no I/O, which the simulation runs too, are assembled in `services.py`.
"""

import asyncio
import os
import random
import secrets
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import structlog

from konik.api.pb.cluster_pb2 import CANDIDATE, FOLLOWER, LEADER, NodeStatus
from konik.cluster import release
from konik.cluster.audit.archive import Archive
from konik.cluster.audit.trail import AuditTrail
from konik.cluster.clock import LoopScheduler, SystemClock
from konik.cluster.config import Config
from konik.cluster.config.address import Address
from konik.cluster.config.resources import Memory, TenantShares
from konik.cluster.consensus.driver import Driver, core_from_disk
from konik.cluster.consensus.network import PROTOCOL_VERSION, Hello, Network, Peer
from konik.cluster.data_directory import AUDIT_DIRECTORY, LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.maintenance import closing
from konik.cluster.maintenance.member_view import SILENT_SECONDS_MAX
from konik.cluster.peers import frames
from konik.cluster.peers.address_book import AddressBook
from konik.cluster.peers.tls import TlsFiles
from konik.cluster.peers.transport import TcpTransport
from konik.cluster.peers.wire import Wire
from konik.cluster.raft.membership import FOUNDER, Member, Membership, unpack
from konik.cluster.raft.ready import Settings
from konik.cluster.raft.roles import Role
from konik.cluster.replica.growth import GrowthMeter
from konik.cluster.replica.metrics import ReplicaMetrics, last_backup
from konik.cluster.replica.services import Services
from konik.cluster.replica.syncobj_adapter import SyncObjAdapter
from konik.cluster.store.checkpoint import Checkpointer, CheckpointSettings
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.log_compaction import FreshCheckpoints, LogCompactor
from konik.cluster.store.packer import Packer
from konik.cluster.store.scrubber import Scrubber
from konik.cluster.store.snapshot_jobs import StoreSnapshots
from konik.cluster.store.startup import open_store
from konik.cluster.store.thread import StateThread
from konik.statemachine.dedup import NONCE_BYTES
from konik.statemachine.entry import Process
from konik.statemachine.partitions import generations, restores
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.topology.routing import REPLICAS_DEFAULT
from konik.statemachine.version import release as machine_release

TRANSFER_SECONDS_MAX = 0.5
"""How long a stopping leader waits for its successor."""
FITNESS_SECONDS_MAX = 2.5
"""How long a requested transfer waits for a fit successor. One that has just started must first send its time."""
DRAIN_SECONDS_MIN, DRAIN_SECONDS_MAX = 0.1, 0.3
"""How long a stopping node refuses new calls before it closes its port. gRPC cancels calls that race the close."""
CHECKPOINT_SECONDS_MAX = 3.0
"""How long a stopping node waits for its last checkpoint. The supervisor kills a replica 5 s after SIGTERM."""
TAIL_SECONDS_MAX = 0.5
"""How long it then waits for the entries to move to the log's tail. Otherwise the next start loads them again."""
POLL_SECONDS = 0.005

ROLES = {
    Role.FOLLOWER: FOLLOWER,
    Role.PRE_CANDIDATE: CANDIDATE,
    Role.CANDIDATE: CANDIDATE,
    Role.LEADER: LEADER,
}

log = structlog.get_logger()


class Replica:
    """One running replica."""

    def __init__(self, config: Config, fatal: Callable[[BaseException], None], memory_bytes: int = 0) -> None:
        """Opens the data directory. `fatal` is called when the replica cannot continue, and must end the process.

        `memory_bytes` is this replica's share of the node's memory, if it does not have all of it.

        Raises:
            DirectoryRefused: the directory belongs to another node, or was never created.
            CorruptLog, StoreError: the directory is damaged.
        """
        self.config = config
        memory_bytes = memory_bytes or config.memory_bytes
        self._memory = Memory.within(memory_bytes)
        self._fatal = fatal
        self._loop = asyncio.get_running_loop()
        self._clock = SystemClock()
        self._started_at = self._clock.monotonic()
        self._scheduler = LoopScheduler(self._loop, self._clock)
        self._process = Process(config.node, secrets.token_bytes(NONCE_BYTES))
        self._open()
        self.transport = self._make_transport()
        self.transport.generation = lambda: generations.own(self.store)
        self._addresses = AddressBook(config, self.transport)
        found = self.store.checkpoint
        self.growth = GrowthMeter(self.store, self._clock)
        self.services = Services(
            self._process,
            self.store,
            (found.index, found.term),
            self._clock,
            self._scheduler,
            make_driver=self._make_driver,
            peer=self._peer,
            ahead=self.transport.ahead,
            met=self._met,
            client_address=self._addresses.client,
            when_checkpointed=lambda then: self.fresh_checkpoints.when_taken(then),
            on_membership=self._addresses.on_membership,
            after_entry=lambda *entry: self.compactor.applied(*entry),
            on_accepted=self.audit.on_accepted,
            fatal=fatal,
            release=machine_release.THIS,
            offered_version=self.transport.hello.machine_version,
            admits=config.admit_nodes,
            # A founder with settings to store admits no node before that entry, so it cannot wait for any.
            expected_nodes=len(config.members) if (config.partitions, config.replicas) == (1, REPLICAS_DEFAULT) else 1,
            fail_at_thread_limit=config.fail_at_thread_limit,
            random_run_ids=config.random_run_ids,
            public_url="" if config.public is None else config.public.url,
            cluster_name=config.cluster_id,
            closing=closing.closing_requests(config),
            follow_clock_jumps=config.follow_clock_jumps,
            straight_path=config.straight_path,
            memory=self._memory,
            shares=TenantShares(config.tenant_query_share, config.tenant_short_streams_per_s),
        )
        self.services.applier.brake = self.checkpointer.brake
        self.transport.on_applicant = self.services.maintenance.members.on_applicant
        self.fresh_checkpoints = FreshCheckpoints(self.store, self.services.applier, self._start_checkpoint)
        self.compactor = LogCompactor(
            self.checkpointer,
            self.fresh_checkpoints,
            self._start_checkpoint,
            self.services.driver,
            tail_entries=config.log_tail_entries,
            log_bytes=self._memory.log,
        )
        self._packer = Packer(
            self.store, self.thread, self._clock, self._scheduler, self.fresh_checkpoints.when_taken, fatal
        )
        self.metrics = ReplicaMetrics(
            config, self.services, self.store, self.journal, self.checkpointer, self.compactor, memory_bytes
        )

    # -- construction -----------------------------------------------------------------------------------------------

    def _open(self) -> None:
        config = self.config
        path = str(config.data_dir / LOG_DIRECTORY)

        def post(*work: Any) -> None:
            self._loop.call_soon_threadsafe(self._scheduler.run, *work)

        self.journal = LmdbJournal.open(path, config.node, config.cluster_bytes, post, self._fatal)
        state = Path(config.data_dir / STATE_DIRECTORY)
        self.store = open_store(state, config.cluster_bytes, config.node)
        self.store.image.cache.bytes_max = self._memory.blocks
        self.thread = StateThread(post)
        self._scrubber = Scrubber(self.store, self.thread, self._clock, self._scheduler, self._fatal)
        self._archive = Archive(config.data_dir / AUDIT_DIRECTORY, config.audit_bytes)
        self.audit = AuditTrail(self._archive, self.thread)
        settings = CheckpointSettings(
            commands_max=config.checkpoint_commands,
            seconds_max=config.checkpoint_seconds,
            bytes_max=self._memory.changes,
            page_bytes_max=self._memory.pages,
        )
        self.checkpointer = Checkpointer(
            self.store,
            self.thread,
            self._clock,
            self._scheduler,
            on_fatal=self._fatal,
            on_trouble=_log_checkpoint_error,
            settings=settings,
        )

    def _make_driver(self, services: Services) -> Driver:
        config, found = self.config, self.store.checkpoint
        settings = Settings(
            min_timeout=config.min_election_timeout_s,
            max_timeout=config.max_election_timeout_s,
            heartbeat=config.heartbeat_s,
            log_bytes=self._memory.log,
        )
        core = core_from_disk(
            config.node,
            self._directories,
            self._membership_on_disk(),
            settings,
            self.journal,
            (found.index, found.term),
            self._clock.monotonic(),
            random.random(),
        )
        self.copies = StoreSnapshots(self.store, self.thread, services.applier, _log_snapshot_failure, self._fatal)

        def driver_over(network: Network) -> Driver:
            return Driver(
                core,
                self.journal,
                network,
                self.copies,
                clock=self._clock,
                scheduler=self._scheduler,
                chance=random.random,
                on_committed=services.applier.feed,
                on_read=services.on_read,
                on_change=services.on_change,
                on_installed=self._on_snapshot_installed,
                on_peer_message=services.on_peer_message,
                fatal=self._fatal,
            )

        self.syncobj = SyncObjAdapter(
            driver_over,
            self.journal,
            self.transport,
            applied=lambda: services.applier.applied,
            on_connection=self._on_connection,
            settings=settings,
        )
        return self.syncobj.driver

    def _membership_on_disk(self) -> Membership:
        """Returns the membership at the last checkpoint, or the initial one if there is no checkpoint yet."""
        found = self.store.checkpoint.meta.get(MEMBERS)
        return self.journal.founders if found is None else unpack(found)

    def _met(self, name: str) -> bytes | None:
        """Returns the data directory id that the founder had at its first connection, or this replica's own."""
        return self.journal.identity.directory if name == self.config.node else self.journal.directories.get(name)

    @property
    def _directories(self) -> tuple[str, ...]:
        """The directory ids under which a member with this node's name is this replica; see `Core`."""
        own = self.journal.identity.directory.hex()
        return (own, *FOUNDER) if self._is_founder else (own,)

    @property
    def _is_founder(self) -> bool:
        """Whether this replica's data directory was created together with the cluster."""
        me = self.journal.founders.get(self.config.node)
        return me is not None and not me.directory

    def _make_transport(self) -> TcpTransport:
        config = self.config
        hello = Hello(
            PROTOCOL_VERSION,
            config.cluster_bytes,
            config.node,
            self.journal.identity.directory,
            self._process.nonce,
            os.getpid(),
            str(config.me.client),
            config.max_machine_version or machine_release.THIS.known,
            str(config.me.peer),
            self._is_founder,
            members_since=0,
            zone=config.zone,
            replicas_max=config.replicas_max or 0,
            restored_from=restores.origin(self.store),
        )
        peers = {id: member.peer for id, member in config.members.items() if id != config.node}
        wire, tls = Wire(frames.FIELDS), TlsFiles.of(config.tls)
        transport = TcpTransport(hello, config.peer_listen or config.me.peer, peers, wire, self.journal, tls)
        transport.connection_errors.expects_new_nodes = config.admit_nodes
        return transport

    def _on_connection(self, peer: str, up: bool) -> None:
        if up:
            core = self.driver.core
            self._addresses.on_membership(core.membership, core.membership_since)  # its Hello may have another address
        self.services.on_connection(peer, up)

    def addresses_of(self, name: str) -> tuple[Address | None, Address | None]:
        """Returns the peer address and the client address of the node with that name, as far as they are known."""
        return self._addresses.of(self.driver.core.membership.get(name) or Member(name))

    def _peer(self, name: str) -> Peer | None:
        """Returns the process of the connected member with that name."""
        hello = self.transport.member(name)
        return None if hello is None else Peer(hello.process, hello.machine_version)

    # -- lifecycle --------------------------------------------------------------------------------------------------

    async def start(self) -> None:
        """Starts taking part in the cluster. Raises OSError if the peer address is in use."""
        await self.transport.start()
        self.services.start()
        self._scrubber.start()
        self._packer.start()
        applied, last = self.services.applier.applied, self.driver.core.log.last
        log.info("node started", node=self.config.node, applied=applied, last=last)

    def _start_checkpoint(self, index: int, term: int) -> None:
        meta = {MEMBERS: self.driver.core.membership_at(index).pack()}
        self.checkpointer.start(index, term, meta, self._on_checkpoint, first=self.audit.flush_job())

    def _on_checkpoint(self, checkpoint: Checkpoint) -> None:
        self.audit.on_checkpoint()
        self.compactor.checkpointed(checkpoint.index)

    def _on_snapshot_installed(self, index: int, term: int) -> None:
        self.services.on_installed(index, term)
        self.fresh_checkpoints.poll()

    async def stop(self) -> None:
        """Transfers leadership, ends the workers' streams, lets calls in progress finish, and writes a checkpoint."""
        services = self.services
        if services.prepare_to_stop():
            await self._until(lambda: services.leader not in (None, self.config.node), TRANSFER_SECONDS_MAX)
        services.draining = True
        services.callers.wake_all()
        services.callers.polls.stop()
        await asyncio.sleep(DRAIN_SECONDS_MIN)
        await self._until(
            lambda: services.callers.polls.is_drained and services.callers.proposer.waiting == 0, DRAIN_SECONDS_MAX
        )
        await self._take_last_checkpoint()
        await self._until(lambda: self.journal.tail.is_idle, TAIL_SECONDS_MAX)

    async def _take_last_checkpoint(self) -> None:
        """Saves the next start from applying the log again. Nothing is lost without it, so it never prevents a stop."""
        taken, applier = asyncio.Event(), self.services.applier
        self.fresh_checkpoints.when_taken(taken.set)
        await self._until(lambda: bool(taken.is_set() or self.trouble or applier.halted), CHECKPOINT_SECONDS_MAX)
        if not taken.is_set():
            log.warning("stopping without a checkpoint; the next start applies the log again", reason=self.trouble)

    async def close(self) -> None:
        """Closes the data directory and all connections. Changes since the last checkpoint are safe in the log."""
        self._scrubber.stop()
        self._packer.stop()
        self.services.stop()
        await self.transport.close()
        self._scheduler.close()
        self.thread.close()
        self.journal.close()
        self.store.close()
        self._archive.close()

    async def _until(self, holds: Callable[[], bool], seconds: float) -> None:
        until = self._clock.monotonic() + seconds
        while not holds() and self._clock.monotonic() < until:
            await asyncio.sleep(POLL_SECONDS)

    # -- status and administration ----------------------------------------------------------------------------------

    @property
    def driver(self) -> Driver:
        return self.services.driver

    @property
    def trouble(self) -> str | None:
        """The reason why this replica currently cannot write its log or a checkpoint, or None."""
        return self.driver.trouble or self.checkpointer.trouble

    def limit_memory(self, memory_bytes: int) -> None:
        """Gives the running replica another share of the node's memory. Buffers that exceed it drain by themselves."""
        self.metrics.memory_limit_bytes = memory_bytes
        if (memory := Memory.within(memory_bytes)) == self._memory:
            return
        self._memory = self.services.memory = memory
        self.services.callers.proposer.limit_memory(memory)
        self.checkpointer.limit_memory(memory.changes, memory.pages)
        self.store.image.cache.bytes_max = memory.blocks
        self.driver.core.limit_log(memory.log)
        self.compactor.limit(memory.log, self.store.checkpoint.index)

    async def transfer_leadership(self, to: str | None) -> None:
        """Starts a leadership transfer to the member `to`, or to the first fit one that has the whole log.

        Raises:
            Rejection: INVALID_ARGUMENT if there is no such member, FAILED_PRECONDITION if a transfer is not possible
                now.
        """
        me, names = self.config.node, self.driver.core.membership.names
        if to is not None and to not in names:
            raise invalid(f"there is no member {to}; members are {', '.join(names)}")
        self._require_leadership()
        if to == me:
            raise failed_precondition(f"{me} is already the leader")
        fitness, until = self.services.maintenance.fitness, self._clock.monotonic() + FITNESS_SECONDS_MAX
        while (objection := fitness.transfer_objection(to)) is not None:
            if self._clock.monotonic() >= until:
                raise failed_precondition(f"{me} stays the leader, because {objection}. See `konik health`")
            await asyncio.sleep(self.config.heartbeat_s)
            self._require_leadership()
        if not self.driver.transfer(to):
            raise failed_precondition(
                f"{me} has not heard from {to or 'another member'} recently, or a leadership transfer is already in "
                "progress"
            )

    def add_member(self, name: str) -> bool:
        """Calls `Members.add`. Also raises Rejection (FAILED_PRECONDITION) if this replica is not the leader."""
        self._require_leadership()
        return self.services.maintenance.members.add(name)

    def remove_member(self, name: str) -> bool:
        """Calls `Members.remove`. Also raises Rejection (FAILED_PRECONDITION) if this replica is not the leader."""
        self._require_leadership()
        return self.services.maintenance.members.remove(name)

    def _require_leadership(self) -> None:
        leader = self.services.leader
        if not self.services.is_leader:
            raise failed_precondition(
                f"{self.config.node} does not lead; " + (f"{leader} does" if leader else "there is no leader now")
            )

    def status(self) -> NodeStatus:
        """The status that `konik status` shows."""
        core, journal, services = self.driver.core, self.journal.statistics, self.services
        index, sum = services.maintenance.checksums.last
        disk = shutil.disk_usage(self.config.data_dir)
        now = self._clock.monotonic()
        status = NodeStatus(
            node=self.config.node,
            role=ROLES[core.role],
            leader=services.leader or "",
            term=core.term,
            commit_index=core.commit,
            applied_index=services.applier.applied,
            pid=os.getpid(),
            version=release.VERSION,
            entries_applied=services.applier.statistics.entries,
            commands_applied=services.applier.statistics.commands,
            syncs=journal.syncs,
            sync_p50_ms=journal.median_seconds() * 1000,
            checkpoints=self.checkpointer.statistics.checkpoints,
            log_cuts=self.compactor.cuts,
            mark_index=index,
            mark_hash=sum.to_bytes(16, "big"),
            machine_version=services.machine.version,
            machine_version_known=services.release.known,
            max_machine_version=self.config.max_machine_version,
            log_bytes=core.log.bytes,
            state_bytes=self.store.occupancy().used_bytes,
            state_keys=self.store.image.keys,
            disk_free_bytes=disk.free,
            disk_bytes=disk.total,
            growth=self.growth.read(),
            cluster_id=self.config.cluster_id,
            directory=self.journal.identity.directory.hex(),
            uptime_s=now - self._started_at,
            last_backup_ms=int(last_backup(self.config) * 1000),
            recent_sync_ms=journal.recent_seconds() * 1000,
            time_offset_ms=services.maintenance.time.offset_ms,
            write_stall=services.maintenance.write_stalls.reason,
            credentials=self.config.credentials,
            is_open_by_mistake=closing.is_open_by_mistake(self.config, self.store),
            unbound_admins=closing.unbound_admins(self.config, self.store),
        )
        for each in self.store.copies.running:
            transfer = status.transfers.add(purpose=each.purpose, phase=each.phase, peer=each.peer)
            transfer.done_bytes, transfer.total_bytes = each.done_bytes, each.total_bytes
        followers = core.progress
        for member in core.membership.members:
            listed = status.members.add(
                node=member.name, address=str(self._addresses.client(member)), votes=member.votes
            )
            listed.connected = member.name == self.config.node or self._peer(member.name) is not None
            listed.directory, listed.round_trip_ms = member.directory, self.transport.round_trip_ms(member.name)
            listed.saturated_bits_per_s = self.transport.saturated_bits_per_s(member.name)
            listed.asks_to_rejoin = self.transport.asks_to_rejoin(member.name)
            listed.is_too_old = self.transport.is_too_old(member.name)
            if member.name in followers:
                listed.silent = now - followers[member.name].heard > SILENT_SECONDS_MAX
                listed.behind = core.log.last - followers[member.name].match
        return status


def _log_checkpoint_error(trouble: str | None) -> None:
    if trouble is None:
        log.info("checkpoints can be written again")
    else:
        log.error("a checkpoint cannot be written", reason=trouble)


def _log_snapshot_failure(error: BaseException) -> None:
    log.warning("a snapshot could not be created or installed", reason=str(error))
