"""Three real nodes of each release are killed, and start again with this checkout.

When they are killed, each partition has three unequal logs:

* One follower has been down for so long that the others have cut the entries that it lacks.
* The other follower has every acknowledged command, the latest of them only in its log.
* The leader also has a command that it could not replicate.
"""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from typing import NamedTuple

import lmdb
import psutil
import pytest

from konik.api.pb.cluster_pb2 import LEADER
from konik.cluster.config import load
from konik.cluster.data_directory import LOG_DIRECTORY
from konik.cluster.partitions.layout import data_directory
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes import comparing_server
from tests.processes.callers import GO, assert_states_agree
from tests.processes.partitioned import children_of, wait_for_exit
from tests.releases import finishing
from tests.releases.api import Api
from tests.releases.clusters import SECONDS_MAX, WORKFLOW, assert_no_errors, deploy, old_cluster, start, versions
from tests.releases.history import FORMAT_1, RELEASES, SINCE_0_2, release
from tests.releases.record_data import PROGRAMS
from tests.releases.recording.waiting import run_ids
from tests.samples import fuzzed

CHECKPOINT_COMMANDS = 100
SETTINGS = {
    "checkpoint_commands": CHECKPOINT_COMMANDS,
    "checkpoint_seconds": 100_000,
    "log_tail_entries": 0,
}
PATIENT = {"min_election_timeout_s": 2, "max_election_timeout_s": 3}
"""A leader whose last follower is frozen takes commands for this long."""

OUTCOMES = {
    "order": ("COMPLETED", ["reserve(ada)", "ship(reserve(ada))"], ["before the stop"]),
    "correlated": ("COMPLETED", ["ship(before the stop)"], ["before the stop"]),
    "approval": ("COMPLETED", ["book(desk)"], []),
    "saga": ("EXCEPTION", ["book(ID)", "book(book(ID))", "cancel(book(ID))", "cancel(book(book(ID)))"], ["sent last"]),
}
"""By workflow: a run's final status, the results of its tasks, and its events."""


class Log(NamedTuple):
    checkpoint: int
    last: int


class Load:
    """Sends commands to chosen partitions, and remembers those that were acknowledged."""

    def __init__(self, api, partitions):
        self._api, self._partitions = api, partitions
        self.finished = []
        self.waiting = {}
        """The workflow of each run that waits."""

    def id(self, prefix, partition):
        return next(run_ids(prefix, partition, self._partitions))

    def finish_a_run(self, partition):
        id = self.id(f"short-{len(self.finished)}", partition)
        self._api.run(WORKFLOW, id)
        self._api.send(id, GO, "now")
        self.finished.append(id)

    def leave_runs_waiting(self, tag):
        api = self._api
        for partition in range(self._partitions):
            ids = {workflow: self.id(f"a-{tag}-{workflow}", partition) for workflow in OUTCOMES}
            api.run("order", ids["order"], customer="ada")
            api.send(ids["order"], "paid", "before the stop")
            api.run("correlated", ids["correlated"], key=ids["correlated"])
            api.correlate(ids["correlated"], "answered", "before the stop")
            api.run("approval", ids["approval"], item="desk")
            api.run("saga", ids["saga"], city=ids["saga"])
            self.waiting |= {id: workflow for workflow, id in ids.items()}
        api.work("book")

    def assert_is_stored(self, api):
        assert {api.call("GetWfRun", id=id)["status"] for id in self.finished} == {"COMPLETED"}
        assert {api.call("GetWfRun", id=id)["status"] for id in self.waiting} == {"RUNNING"}

    def assert_finishes(self, api):
        outcomes = finishing.finish(api)
        for id, workflow in self.waiting.items():
            found = outcomes[id]
            outputs = [attempt[1] for _, *attempts in found["tasks"].values() for attempt in attempts]
            results = sorted(output["str"].replace(id, "ID") for output in outputs if output)
            status, expected, contents = OUTCOMES[workflow]
            assert (found["status"], results) == (status, expected), id
            assert found["events"] == [[str({"str": content}), True] for content in contents], id


def leader_of(cluster, partition):
    def look():
        return [name for name, status in cluster.replicas()[partition].items() if status.role == LEADER]

    return cluster[eventually(look, f"partition {partition} has a leader", SECONDS_MAX)[0]]


def cut_logs(cluster, load, partition):
    """Sends commands until the running replicas have made a checkpoint, and have deleted the entries before it."""

    def cuts():
        return {name: status.log_cuts for name, status in cluster.replicas()[partition].items()}

    def are_cut():
        for _ in range(5):
            load.finish_a_run(partition)
        return all(cuts().get(node.name, 0) > before[node.name] for node in cluster.running)

    before = eventually(lambda: len(found := cuts()) == len(cluster.running) and found, "all replicas answer")
    eventually(are_cut, "the logs are cut", SECONDS_MAX, pause=0)


def has_logged(node, partition, id):
    directory = data_directory(load(node.configuration), partition) / LOG_DIRECTORY
    with lmdb.open(str(directory), readonly=True) as log, log.begin() as records:
        return any(id.encode() in record for _, record in records.cursor())


def kill_with_unequal_logs(cluster, ids):
    """Freezes each partition's follower, and kills the nodes once its leader has logged the start of that run.

    Returns the leader of each partition.
    """
    leaders = {partition: leader_of(cluster, partition) for partition in ids}
    processes = {node: children_of(node) or {0: psutil.Process(node.pid)} for node in cluster.running}
    with ThreadPoolExecutor() as calls, ExitStack() as clients:
        for partition in sorted(ids, reverse=True):  # A gateway needs partition 0 to reach the other one.
            leader, id = leaders[partition], ids[partition]
            (follower,) = set(cluster.running) - {leader}
            api = clients.enter_context(closing(Api(leader.client)))
            processes[follower][partition].suspend()
            call = calls.submit(api.run, WORKFLOW, id)
            eventually(partial(has_logged, leader, partition, id), "the leader logs the command")
            assert not call.done() or call.exception()
        killed = {psutil.Process(node.pid) for node in processes}.union(*map(dict.values, processes.values()))
        for process in killed:
            process.suspend()  # No process may see another one exit, and stop cleanly.
        for process in killed:
            process.kill()
        wait_for_exit(killed)
    cluster.kill()
    return leaders


def start_upgraded(cluster, nodes):
    for node in nodes:
        node.log.unlink()  # The release may have logged errors about the frozen processes.
        node.start(command=comparing_server.COMMAND)
    cluster.whole(SECONDS_MAX)


def logged(node, partition, event):
    lines = (json.loads(line) for line in node.log.read_text().splitlines() if line.startswith("{"))
    return [line for line in lines if line["event"] == event and line.get("partition", 0) == partition]


def log_at_start(node, partition):
    (line,) = logged(node, partition, "node started")
    return Log(line["applied"], line["last"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("commit", "partitions"),
    [(FORMAT_1, 1), *((commit, 2) for commit in SINCE_0_2), *fuzzed(*((commit, 1) for commit in SINCE_0_2))],
)
def test_three_killed_nodes_of_a_release_start_with_all_their_data(commit, partitions, tmp_path):
    numbers = range(partitions)
    with old_cluster(commit, tmp_path, partitions, **SETTINGS) as cluster:
        cluster.configure(**PATIENT)
        start(cluster, "--bootstrap")
        deploy(cluster)
        for program in ("graphs.py", "functions.py"):
            subprocess.run([release(commit).python, PROGRAMS / program, cluster.addresses[0]], check=True)
        leading = {leader_of(cluster, partition) for partition in numbers}
        behind = next(node for node in cluster.nodes if node not in leading)
        with closing(Api(leading.pop().client)) as api:
            load = Load(api, partitions)
            load.leave_runs_waiting("early")
            children = children_of(behind).values()
            behind.kill()
            wait_for_exit(children)
            for partition in numbers:
                cut_logs(cluster, load, partition)
            load.leave_runs_waiting("late")
        unreplicated = {partition: load.id("unreplicated", partition) for partition in numbers}
        leaders = kill_with_unequal_logs(cluster, unreplicated)

        # The first majority needs a snapshot before it can commit, and it overwrites the end of the last node's log.
        cluster.configure()
        last = leaders[0]
        start_upgraded(cluster, set(cluster.nodes) - {last})
        with closing(Api(behind.client)) as api:
            load.assert_is_stored(api)
            assert versions(cluster) == {RELEASES.index(commit)}
            start_upgraded(cluster, [last])
            eventually(lambda: versions(cluster) == {KNOWN}, "the version rises", SECONDS_MAX)
            load.assert_is_stored(api)
            for partition, id in unreplicated.items():
                assert (api.ask("GetWfRun", {"id": id}) == "NOT_FOUND") == (leaders[partition] is last)
            load.assert_finishes(api)
        assert_states_agree(cluster, WORKFLOW)
        assert_no_errors(cluster)

        for partition, leader in leaders.items():
            (follower,) = set(cluster.nodes) - {leader, behind}
            shortest, middle, longest = (log_at_start(node, partition) for node in (behind, follower, leader))
            assert shortest.last < middle.checkpoint < middle.last < longest.last
            assert logged(behind, partition, "state installed")
