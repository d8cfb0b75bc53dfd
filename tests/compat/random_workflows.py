"""Tells random workflows to LittleHorse and to Konik, and shows where the two part: more than scenarios think of.

usage: python -m tests.compat.random_workflows --server HOST:PORT [--first SEED] [--seeds 100]

Left out is where LittleHorse is known to go astray: stopping, rescuing and interrupting whatever is under way. Where it
still does, the workflow is counted and not compared.
"""

import argparse
import re
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Any

from littlehorse.model import LHStatus, TaskStatus, UserTaskRunStatus, WfRunId
from littlehorse.workflow import NodeOutput, SpawnedThread, SpawnedThreads, WorkflowThread

from tests.compat.asking import Server
from tests.compat.deviations import Deviation, everywhere
from tests.compat.filling import request
from tests.compat.reference import AT_ONCE, LAG_SECONDS
from tests.compat.runner import Transcript, diff
from tests.compat.story import Story
from tests.processes.server_processes import Cluster

DEPTH_MAX = 3
STATEMENTS_MAX = 3
TURNS_MAX = 14
"""How often somebody does something for a WfRun."""

THREAD = re.compile(
    r"^  thread_runs \{(?:number: (\d+), )?status: (\w+)"
    r"(?:.*child_thread_ids: \[(.*?)\])?(?:.*handled_failed_children: \[(.*?)\])?",
    re.MULTILINE,
)

SEEN_HERE_ALONE = [
    Deviation("A reason to halt is told once.", r"^( +halt_reasons .*\n)\1+", r"\1"),
    Deviation(
        "A thread that was halted while it waited for others tells of them as they were before.",
        r"^NodeRun .* status: HALTED, .* wait_for_threads: \{\}\}\n(?:  threads .*\n)+",
        lambda found: re.sub("thread_status: HALT(?:ING|ED)", "thread_status: RUNNING", found[0]),
    ),
]
"""Differences that are meant, and that no scenario shows."""


class Inventor:
    """Draws one workflow. Each task and event has a name of its own, so that nobody has to say which one is meant."""

    def __init__(self, chance: Random) -> None:
        self.chance = chance
        self.tasks: list[str] = []
        self.events: list[str] = []
        self.handled: set[str] = set()
        """Nodes with a failure handler. The client calls a handler like its node, and takes no two of one name."""
        self.names = 0

    def begin(self, wf: WorkflowThread) -> None:
        self.count = wf.declare_int("count", 0)
        self.items = wf.declare_json_arr("items", [1, 2])
        self.body(wf, 0)

    def name(self, kind: str) -> str:
        self.names += 1
        return f"{kind}-{self.names}"

    def body(self, wf: WorkflowThread, depth: int, handler: bool = False) -> None:
        started: list[SpawnedThread] = []
        for _ in range(self.chance.randint(1, STATEMENTS_MAX)):
            statements: list[Callable[[WorkflowThread, int], object]] = [self.task, self.task, self.event, self.form]
            statements += [self.child_wf, self.add, self.tell]
            if depth < DEPTH_MAX:
                statements.append(self.branch)
            if depth < DEPTH_MAX and not handler:  # handlers declare nothing, which starting threads does
                statements += [self.each, lambda wf, depth: started.append(self.child(wf, depth))]
            if started:
                statements += [lambda wf, depth: self.wait(wf, depth, started)] * 3
            self.chance.choice(statements)(wf, depth)

    def task(self, wf: WorkflowThread, depth: int) -> None:
        self.tasks.append(self.name("task"))
        self.handle(wf, wf.execute(self.tasks[-1], retries=self.chance.choice((0, 0, 1))), depth)

    def event(self, wf: WorkflowThread, depth: int) -> None:
        self.events.append(self.name("event"))
        wf.wait_for_event(self.events[-1])

    def form(self, wf: WorkflowThread, depth: int) -> None:
        self.handle(wf, wf.assign_user_task("form", self.chance.choice(("ada", None)), "staff"), depth)

    def child_wf(self, wf: WorkflowThread, depth: int) -> None:
        self.handle(wf, wf.wait_for_child_wf(wf.run_wf("child", {"count": self.count})), depth)

    def add(self, wf: WorkflowThread, depth: int) -> None:
        self.count.assign(self.count.add(1))

    def tell(self, wf: WorkflowThread, depth: int) -> None:
        wf.throw_event("told", self.count)

    def branch(self, wf: WorkflowThread, depth: int) -> None:
        wf.do_if(self.count.is_less_than(1), lambda then: self.task(then, DEPTH_MAX))

    def child(self, wf: WorkflowThread, depth: int) -> SpawnedThread:
        return wf.spawn_thread(lambda thread: self.body(thread, depth + 1), self.name("child"))

    def wait(self, wf: WorkflowThread, depth: int, started: list[SpawnedThread]) -> None:
        waiting = wf.wait_for_threads(SpawnedThreads.from_list(*started), self.chance.randrange(3))
        if depth < DEPTH_MAX and self.chance.random() < 0.4:
            waiting.handle_any_failure_on_child(lambda handler: self.body(handler, depth + 1, handler=True))
        self.handle(wf, waiting, depth)

    def each(self, wf: WorkflowThread, depth: int) -> None:
        children = wf.spawn_thread_for_each(self.items, lambda thread: self.body(thread, depth + 2), self.name("each"))
        wf.wait_for_threads(children, self.chance.randrange(3))

    def handle(self, wf: WorkflowThread, node: NodeOutput, depth: int) -> None:
        if depth < DEPTH_MAX and self.chance.random() < 0.4 and node.node_name not in self.handled:
            self.handled.add(node.node_name)
            handle = self.chance.choice((wf.handle_any_failure, wf.handle_error, wf.handle_exception))
            handle(node, lambda handler: self.body(handler, depth + 1, handler=True))


def run_seed(seed: int, server: Server) -> Transcript:
    """Runs one random workflow until it waits for nothing that a client could do."""
    lh, inventor = Story(server), Inventor(Random(seed))
    define(lh, inventor)
    lh.run()
    chance, sent = Random(seed), set[str]()
    for _ in range(TURNS_MAX):
        possible = [*tasks(lh), *events(lh, sent), *forms(lh), *inner_tasks(lh)]
        if not possible:
            break
        what, act = chance.choice(possible)
        lh.record.lines.append(f"-- {what}")
        act()
    lh.conclude()
    return Transcript(str(lh.record), frozenset(lh.own_words))


def define(lh: Story, inventor: Inventor) -> None:
    def child(wf: WorkflowThread) -> None:
        count = wf.declare_int("count")
        wf.do_if(count.is_greater_than(0), lambda then: then.fail("broken", "out of order"))
        wf.execute("inner")
        wf.complete(count)

    lh.own_words.add("out of order")
    lh.user_task_def("form", "ok:BOOL")
    lh.workflow_event_def("told")
    lh.task_def("inner")
    lh.workflow(child, "child")
    compiled = lh.compiled(inventor.begin)  # only now the names are known
    for task in inventor.tasks:
        lh.task_def(task)
    for event in inventor.events:
        lh.event_def(event)
    lh.define(compiled)


Possible = Iterator[tuple[str, Callable[[], object]]]
"""What somebody may do next, with what the record is to say of it."""


def listed(lh: Story, rpc: str, run: Any = "run") -> list[Any]:
    return list(getattr(lh.stub, rpc)(request(rpc, wf_run_id=run)).results)


def tasks(lh: Story) -> Possible:
    waiting = [one for one in listed(lh, "ListTaskRuns") if one.status == TaskStatus.TASK_SCHEDULED]
    names = [one.task_def_id.name for one in waiting]
    for name in sorted(set(names)):
        if names.count(name) > 1:
            yield f"all of {name}", lambda name=name: lh.do_all(name, names.count(name))
        else:
            yield f"{name} succeeds", lambda name=name: lh.do(name)
            yield f"{name} fails", lambda name=name: lh.fail(name, "out of order")
            yield f"{name} is broken", lambda name=name: lh.throw(name, "broken", "out of order")


def events(lh: Story, sent: set[str]) -> Possible:
    running = (one for one in listed(lh, "ListNodeRuns") if one.status == LHStatus.RUNNING)
    names = {one.external_event.external_event_def_id.name for one in running if one.HasField("external_event")}
    for name in sorted(names - sent):
        yield name, lambda name=name: (sent.add(name), lh.prepare("PutExternalEvent", **event(name)))


def event(name: str) -> dict[str, Any]:
    return {"wf_run_id": "run", "external_event_def_id": name, "guid": name, "content": 1}


def forms(lh: Story) -> Possible:
    open = (UserTaskRunStatus.ASSIGNED, UserTaskRunStatus.UNASSIGNED)
    for form in sorted(one.id.user_task_guid for one in listed(lh, "ListUserTaskRuns") if one.status in open):
        id = {"user_task_run_id": {"wf_run_id": "run", "user_task_guid": form}}
        done = {**id, "user_id": "bob", "results": {"ok": True}}
        yield f"form {form} is filled in", lambda done=done: lh.ask("CompleteUserTaskRun", **done)
        yield f"form {form} is cancelled", lambda id=id: lh.ask("CancelUserTaskRun", **id)


def inner_tasks(lh: Story) -> Possible:
    """Those of child workflows, whose ids differ from run to run."""
    started = [one.run_child_wf for one in listed(lh, "ListNodeRuns") if one.HasField("run_child_wf")]
    ids: list[WfRunId] = [one.child_wf_run_id for one in started if one.HasField("child_wf_run_id")]
    waiting = [one for id in ids for one in listed(lh, "ListTaskRuns", id) if one.status == TaskStatus.TASK_SCHEDULED]
    if waiting:
        yield (
            "all inner tasks",
            lambda: [lh.report(lh.poll("inner"), TaskStatus.TASK_SUCCESS, output=1) for _ in waiting],
        )


def went_astray(there: Transcript, here: Transcript) -> bool:
    """Whether LittleHorse has done what it is known for, from which much may follow.

    A thread there may be stopping for ever that has stopped here. And one that is about to end does not wait for a
    child whose failure is being handled, so it never learns that the handler fails, too.
    """
    threads = _threads(there)
    stopping = {number for number, (status, *_) in threads.items() if status == "HALTING"}
    stopped = {number for number, (status, *_) in _threads(here).items() if status != "HALTING"}
    return bool(stopping & stopped) or any(
        status == "COMPLETED" and any(threads[child][0] in ("ERROR", "EXCEPTION") for child in children - handled)
        for status, children, handled in threads.values()
    )


def _threads(transcript: Transcript) -> dict[str, tuple[str, set[str], set[str]]]:
    """The status of each thread at the end, its children, and those for which it does not answer."""
    state = transcript.text.partition("\nWfRun {id: run,")[2].partition("\nNodeRun ")[0]
    return {
        number or "0": (status, set(children.split(", ")) - {""}, set(handled.split(", ")))
        for number, status, children, handled in THREAD.findall(state)
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--server", required=True, help="the address of a LittleHorse server")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=100)
    given = parser.parse_args()
    different = astray = 0
    with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory), size=1) as konik:
        servers = Server(given.server, LAG_SECONDS), Server(konik.bootstrap().addresses[0])
        with ThreadPoolExecutor(AT_ONCE) as pool:
            seeds = range(given.first, given.first + given.seeds)
            for seed, there, here in pool.map(lambda seed: (seed, *(run_seed(seed, one) for one in servers)), seeds):
                if went_astray(there, here):
                    astray += 1
                elif lines := diff(there.text, here, everywhere() + SEEN_HERE_ALONE):
                    different += 1
                    print(f"seed {seed}\n{lines}\n")
    alike = given.seeds - different - astray
    print(f"{alike} of {given.seeds} workflows went the same way; LittleHorse went astray in {astray}")
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main())
