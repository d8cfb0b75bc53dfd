"""Rules that a simulation watches, one broken in each: it must see the disaster, within some seeds."""

from tests.mutants.mutant import Mutant

REPLICAS = "sim/test_raft.py::test_no_guarantee_is_broken"
NODES = "sim/test_nodes.py::test_no_guarantee_is_broken"
HISTORIES = "sim/test_histories.py::test_histories_are_linearisable"
UPGRADES = "sim/test_upgrade.py::test_no_guarantee_is_broken_by_an_upgrade"
DEFECTS = "sim/test_internal_errors.py::test_no_guarantee_is_broken_by_an_internal_error"
RECOVERIES = "sim/test_recovery.py::test_nothing_is_lost_that_the_node_had_received"
RESTORATIONS = "sim/test_backups.py::test_nothing_is_missing_in_a_backup"

DRIVER = "konik.cluster.consensus.driver"
SERVICES = "konik.cluster.replica.services"
PROPOSER = "konik.cluster.callers.proposer"
READS = "konik.cluster.callers.reads"
DUTIES = "konik.cluster.maintenance.leader_duties"
RECOVER = "konik.cluster.recovery.recover"
BACKUP = "konik.cluster.recovery.backup"

_LOG_AND_STATE = (
    Mutant(
        "nothing that a write must precede leaves before that write is synced",
        DRIVER,
        "while self._held and self._held[0][0] <= self._synced:",
        "while self._held:",
        REPLICAS,
    ),
    Mutant(
        "a write counts once it is synced",
        DRIVER,
        "            self._journal.write(ready.number, ready.hard_state, ready.entries, ready.reset)\n",
        "            self._journal.write(ready.number, ready.hard_state, ready.entries, ready.reset)\n"
        "            self._when_synced(ready.number)\n",
        REPLICAS,
    ),
    Mutant(
        "a vote outlives a crash",
        "konik.cluster.journal.layout",
        'content += (hard_state.vote or "").encode()',
        "pass",
        REPLICAS,
    ),
    Mutant(
        "an entry that is not what was written is refused",
        "konik.cluster.journal.records",
        "    if previous_sum not in (None, stored_previous):\n"
        '        raise CorruptLog(f"entry {index} does not follow the entry stored before it")\n'
        "    if _entry_sum(index, term, stored_previous, content) != stored:",
        "    if False:",
        REPLICAS,
    ),
    Mutant(
        "a value of the state that is not what was written is refused",
        "konik.cluster.store.seals",
        "    if crc32c(record, crc32c(key)) != RESIDUE or len(record) < SEAL_BYTES:",
        "    if False:",
        NODES,
    ),
    Mutant(
        "at the start a log that does not reach the checkpoint begins anew",
        DRIVER,
        "entries, replaced = recover(stored.entries, *checkpoint)",
        "entries, replaced = stored.entries, False",
        REPLICAS,
    ),
    Mutant(
        "what begins anew in memory does so on the disk, too",
        DRIVER,
        "ready.hard_state, ready.entries, ready.reset)",
        "ready.hard_state, () if ready.reset else ready.entries)",
        REPLICAS,
    ),
    Mutant(
        "what an installed copy has is known to the core",
        DRIVER,
        "            self._report_installed_snapshot()\n",
        "",
        REPLICAS,
    ),
    Mutant(
        "a copy of the state ends with its connection",
        DRIVER,
        "        self._transfers.on_connection_reset(peer)\n",
        "",
        REPLICAS,
        10_341,
    ),
    Mutant(
        "the log is cut no further than the checkpoint",
        "konik.cluster.journal.layout",
        "    end = min(to, extent.last,",
        "    end = min(to + 5 if to else 0, extent.last,",
        REPLICAS,
    ),
    Mutant(
        "only an entry of the own term is committed by counting",
        "konik.cluster.raft.rules.leader",
        "if index > state.commit and state.log.term_at(index) == state.term:",
        "if index > state.commit:",
        REPLICAS,
        7_350,
    ),
    Mutant(
        "a new directory has acknowledged nothing",
        "konik.cluster.raft.rules.leader",
        "known[peer] if stays else",
        "known[peer] if peer in known else",
        NODES,
    ),
    Mutant(
        "a lost disk's vote leaves the list before its new directory gets one",
        "tests.sim.node",
        "        self._format(identity, Membership.of(*self.cluster.names).including(newcomer))\n",
        "        founders, own, met = self.founders, self.identity, self.met\n"
        "        self._format(identity, Membership.of(*self.cluster.names).including(newcomer))\n"
        "        self.founders, self.identity, self.met = founders, own, met\n",
        NODES,
    ),
)

_COMMANDS_AND_READS = (
    Mutant(
        "commands that come before a leader has begun are kept",
        PROPOSER,
        "if self._leader not in (self._node, None):\n            return  # The",
        "if self._leader != self._node:\n            return  # The",
        NODES,
    ),
    Mutant(
        "what was on its way on a broken connection is sent again",
        SERVICES,
        "        if up and peer == self.leader:",
        "        if False:",
        NODES,
    ),
    Mutant(
        "results are kept for as long as their caller waits",
        PROPOSER,
        "lowest = next(iter(self._calls), self._number + 1)",
        "lowest = self._number + 1",
        NODES,
    ),
    Mutant(
        "a command that has run is answered with its result",
        "konik.statemachine.dedup",
        "        view, id = self._view, command.id\n",
        "        return None\n",
        NODES,
    ),
    Mutant(
        "a command runs once (told by histories alone)",
        "konik.statemachine.dedup",
        "        view, id = self._view, command.id\n",
        "        return None\n",
        HISTORIES,
    ),
    Mutant(
        "a read waits until the leader is confirmed and its entries are applied",
        READS,
        "        self._waiting[self._reads] = then\n",
        "        then()\n        return 0\n",
        NODES,
    ),
    Mutant(
        "a read is current (told by histories alone)",
        READS,
        "        self._waiting[self._reads] = then\n",
        "        then()\n        return 0\n",
        HISTORIES,
    ),
    Mutant(
        "time in the log never runs back",
        SERVICES,
        "LeaderClock(\n                self.machine.time_ms,",
        "LeaderClock(0, ",
        NODES,
    ),
    Mutant(
        "a node out of reach keeps its session",
        "konik.statemachine.commands.cluster_nodes",
        "    _lose(context, Process(request.node, request.nonce))\n    return Empty()\n\n\n@internal",
        "    dedup.end_session(context.txn, Process(request.node, request.nonce))\n"
        "    _lose(context, Process(request.node, request.nonce))\n    return Empty()\n\n\n@internal",
        NODES,
        11,
    ),
    Mutant(
        "a copy of the state has all timers",
        SERVICES,
        '        log.info("state installed", index=index, term=term)\n',
        '        for key, _ in list(self._state.scan(b"t", b"u")):\n            self._state.delete(key)\n',
        NODES,
    ),
    Mutant(
        "a copy of the state has all request ids",
        SERVICES,
        '        log.info("state installed", index=index, term=term)\n',
        '        for key, _ in list(self._state.scan(b"y", b"z")):\n            self._state.delete(key)\n',
        NODES,
    ),
)

_VERSION_RISES = "        if len(present) == len(processes) and min(present) >"

_UPGRADES = (
    Mutant(
        "the version does not rise while only some have the code for it",
        DUTIES,
        _VERSION_RISES,
        "        present = [max(present)] * len(present)\n" + _VERSION_RISES,
        UPGRADES,
    ),
    Mutant(
        "a majority that has the code is not enough",
        DUTIES,
        _VERSION_RISES,
        "        present = [sorted(present)[len(present) // 2]] * len(present)\n" + _VERSION_RISES,
        UPGRADES,
    ),
    Mutant(
        "nor are all but those who are away",
        DUTIES,
        _VERSION_RISES,
        "        if min(present) >",
        UPGRADES,
    ),
    Mutant(
        "what a member's earlier process knew does not count",
        DUTIES,
        _VERSION_RISES,
        "        known = self.__dict__.setdefault('known', {})\n"
        "        for node, peer in processes.items():\n"
        "            known[node] = max(known.get(node, 0), 0 if peer is None else peer.machine_version)\n"
        "        present = [known[node] for node, peer in processes.items() if peer is not None]\n" + _VERSION_RISES,
        UPGRADES,
        83,
    ),
    Mutant(
        "a release behaves as before until its version is in force",
        "tests.sim.upgrade",
        "    return version.active(state) >= LATER\n",
        "    return True\n",
        UPGRADES,
    ),
    Mutant(
        "a later field counts for nothing until its version is in force",
        "konik.statemachine.version.requests",
        "self._complete > (now := version.active(state)):",
        "(now := self._complete) < 0:",
        UPGRADES,
    ),
    Mutant(
        "a replica stops at a version that it does not know",
        "konik.statemachine.version",
        "    if version > known:\n",
        "    if False:\n",
        UPGRADES,
    ),
)

_DISASTERS = (
    Mutant(
        "who fails alone does not go on with its state",
        "konik.cluster.maintenance.internal_errors",
        "        correct = self._correct_outcome(index)\n",
        "        correct = internal_errors.outcome(self._view, index)\n",
        DEFECTS,
    ),
    Mutant(
        "whatever the node that is left had received counts",
        RECOVER,
        "last = Entry(self.remains.index + 1,",
        "last = Entry(self.remains.index,",
        RECOVERIES,
    ),
    Mutant(
        "the node that is left is the only member",
        RECOVER,
        "LINEAGE_TERMS, listed.pack())",
        "LINEAGE_TERMS, self._journal.founders.pack())",
        RECOVERIES,
    ),
    Mutant(
        "its log begins the new cluster after its state",
        RECOVER,
        "            self._assign_state(table)\n            self._journal.found(identity, listed, last)\n",
        "            self._journal.found(identity, listed, last)\n            self._assign_state(table)\n",
        RECOVERIES,
    ),
    Mutant(
        "a backup has what was acknowledged elsewhere",
        BACKUP,
        "if not await Frontend(self._replica.services).is_current(HOLD_SECONDS_MAX):",
        "if False:",
        RESTORATIONS,
        57,
    ),
    Mutant(
        "what a backup copies is a checkpoint of its own",
        BACKUP,
        "            await self._checkpoint()\n",
        "",
        RESTORATIONS,
    ),
)

_TENANTS_AND_INDEXES = (
    Mutant(
        "workers get the tasks of their own tenant",
        "konik.statemachine.runs.tasks.task_sets",
        "    return table + keys.text(tenant) + keys.text(name)\n",
        '    return table + keys.text("default") + keys.text(name)\n',
        NODES,
    ),
    Mutant(
        "what is deleted counts no more",
        "konik.statemachine.storage.counts",
        "-1 if stored else 1)",
        "0 if stored else 1)",
        NODES,
    ),
    Mutant(
        "a new index is filled with all that is there",
        "konik.statemachine.version.index_backfill",
        "    if cursor is not None:\n",
        "    if False:\n",
        UPGRADES,
    ),
)

MUTANTS = (*_LOG_AND_STATE, *_COMMANDS_AND_READS, *_UPGRADES, *_DISASTERS, *_TENANTS_AND_INDEXES)
