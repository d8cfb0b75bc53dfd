"""Takes backups during the faults, restores one of them into a new cluster, and simulates that cluster too.

It runs the code of `konik backup` and `konik restore`. A separate random number generator picks the times, the nodes
and the backup to restore.
"""

import asyncio
from collections.abc import Container
from dataclasses import dataclass
from math import inf
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any

from konik.cluster.recovery import backup_file
from konik.cluster.recovery.backup import Backups
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.recovery.restore import restore_data_directory
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Rejection
from tests.sim.data_directory import Replayed, configuration, import_log
from tests.sim.data_loss import reset_ledgers, send_events_again, wf_run
from tests.sim.faults import Cause
from tests.sim.guarantees import RequestKey, has_result
from tests.sim.loop import SimLoop
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.world import Violation

PIECE_BYTES = 20_000
"""The size of the pieces in which a backup reaches the operator."""

RESTORED_SECONDS = 2.0
"""How long the restored cluster has clients and faults."""


@dataclass
class BackupFile:
    """A backup file, and what was acknowledged before the backup was requested."""

    file: Path
    wf_runs: frozenset[str]
    answers: dict[RequestKey, Result]
    is_complete: bool = False


class BackupAndRestore(Nodes):
    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self.left_out = left_out
        self._directory = directory
        self._rng = Random(f"{seed}/restoration")
        self._every = self._rng.choice((0.2, 0.6))
        self._requested = 0
        self._taken: list[BackupFile] = []

    def simulate(self, seconds: float, steps: float = inf) -> None:
        super().simulate(seconds, steps)
        for each in self._taken:
            if not each.is_complete:
                self._check_refused(each)
        complete = [each for each in self._taken if each.is_complete]
        if complete:
            self._restore(self._rng.choice(complete))

    # backups

    def _start_faults(self) -> None:
        super()._start_faults()
        self._request_backup()

    def _request_backup(self) -> None:
        if not self.is_faulty:
            return
        awake = [node for node in self.nodes if node.is_awake]
        if awake:
            node = self._rng.choice(awake)
            SimLoop(node.time).create_task(self._take(node))
        self.world.after(2 * self._rng.random() * self._every, self._request_backup)

    async def _take(self, node: Node) -> None:
        self._requested += 1
        file = self._directory / f"backup-{self._requested}"
        taken = BackupFile(file, frozenset(self.guarantees.started), self.guarantees.answers)
        pause = self._rng.choice((0.0, 0.2))
        taking = Backups(_as_real_node(node)).take()  # Not `async with`: a process that crashes does not clean up.
        try:
            backup = await taking.__aenter__()
        except Rejection as rejection:
            self.world.note(node.name, "refuses a backup", rejection.message)
            self.counts["backups refused"] += 1
            return
        self._taken.append(taken)
        file.write_bytes(backup_file.head(backup.description))
        for chunk in backup.snapshot.chunks():
            for start in range(0, len(chunk), PIECE_BYTES):
                await asyncio.sleep(pause)
                with file.open("ab") as written:
                    written.write(chunk[start : start + PIECE_BYTES])
        await taking.__aexit__(None, None, None)
        taken.is_complete = True
        self.world.note(node.name, "has sent", file.name)
        self.counts["backups"] += 1

    # restores

    def _check_refused(self, truncated: BackupFile) -> None:
        """Checks that a backup is refused whose node crashed while sending it."""
        self.counts["backups truncated"] += 1
        config = configuration(self.nodes[0], "restored", self._directory / f"refused-{truncated.file.name}")
        try:
            restore_data_directory(config, truncated.file)
        except BackupRefused:
            return
        raise Violation(f"{truncated.file.name} is truncated, but was restored")

    def _restore(self, taken: BackupFile) -> None:
        restored = Restored(self, taken, self._directory / "restored", self._rng)
        try:
            restored.simulate(RESTORED_SECONDS)
        finally:
            for node in restored.running():
                node.crash()
            self.faults.number = restored.faults.number
            self.faults.happened += restored.faults.happened
            self.world.trace.extend(restored.world.trace)
        self.world.note("all", "continue as a restored cluster", restored.world.fingerprint)
        self.counts.update({"restored": 1, "WfRuns restored": len(restored.held)})


class Restored(Nodes):
    """The cluster that is restored from a backup. Its faults continue the numbering of the first cluster's."""

    def __init__(self, before: BackupAndRestore, taken: BackupFile, directory: Path, rng: Random) -> None:
        super().__init__(rng.getrandbits(32), directory, before.left_out)
        self.faults.number = before.faults.number
        self.compares_states = True
        self.world.now = before.world.now
        self.wf_runs, self.requests = [*before.wf_runs], before.requests
        self.other_tenant.started = before.other_tenant.started
        self.histories = {ledger: [] for ledger in before.histories}
        for node in self.nodes:
            restore_data_directory(configuration(node, "restored"), taken.file, rng.randbytes)
            import_log(node)
        self._replayed = Replayed(self.nodes[0], directory / "replayed")
        self.held = {id: number for number, id in enumerate(self.wf_runs, 1) if wf_run(self._replayed.machine, id)}
        self._check(taken)
        self.guarantees.started |= self.held
        self.guarantees.lost |= set(self.wf_runs) - self.held.keys()

    def _check(self, taken: BackupFile) -> None:
        """Checks that the backup has everything that was acknowledged before it was requested."""
        if missing := taken.wf_runs - self.held.keys():
            raise Violation(f"{taken.file.name} lacks {sorted(missing)}, acknowledged before the backup")
        answers = taken.answers.items()
        if missing := [id for id, answer in answers if not has_result(self._replayed.store, id, answer)]:
            raise Violation(f"{taken.file.name} lacks {missing}, answered before the backup")

    def simulate(self, seconds: float, steps: float = inf) -> None:
        for node in self.nodes:
            node.start()
        for worker in self._workers:
            worker.run()
        send_events_again(self, self._replayed.machine)
        reset_ledgers(self, self._replayed.machine, self.world.now)
        self.other_tenant.limit_to_state(self._replayed.store)
        self._replayed.store.close()
        self._run_round(seconds, steps)


def _as_real_node(node: Node) -> Any:
    """Returns the parts of a real node that `Backups` uses."""
    config = SimpleNamespace(node=node.name, cluster_id="simulated")
    return SimpleNamespace(
        config=config,
        services=node.services,
        store=node.store,
        thread=node.thread,
        checkpointer=node.checkpointer,
        fresh_checkpoints=node.fresh_checkpoints,
        copies=node.copies,
    )
