"""Random graphs of the Python engine, and an operator who acts on their runs at random."""

from konik.api.pb.enums_pb2 import TASK_PENDING
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.user_task_pb2 import CancelUserTaskRunRequest, CompleteUserTaskRunRequest
from konik.statemachine.rejection import Code
from konik.statemachine.runs.user_tasks import OPEN
from konik.statemachine.storage import keys, tables
from konik.testing.engine import Refused
from tests.engine import invariants
from tests.engine.python.specs import (
    CAUGHT,
    after,
    assign,
    branches,
    child,
    each,
    event,
    form,
    program,
    raising,
    run_id,
    sleep,
    task,
    throw,
    until,
    var,
)

THREADS = ("outer", "inner", "leaf")


def random_thread(chance, threads, children):
    """Returns a few steps, some with a handler, followed by a cleanup that raises its failure again."""
    nodes = []
    for place in range(chance.randint(1, 3)):
        more = {"shielded": chance.random() < 0.1}
        more |= chance.choice(({}, {}, {}, {"timeout": after(20)}, {"deadline": after(chance.choice((0, 20)))}))
        more["catch"] = chance.choice(({}, {}, {}, {"": "cleanup"}, {"Exception": f"next-{place}"}))
        steps = [
            [task("work", options={"retries": chance.randint(0, 1)}, **more)],
            [task("work", **more)],
            [sleep(15, **more)],
            [event(chance.choice((None, "key")), **more)],
            [form(**more)],
            [until(["compare", ">", var("n"), chance.randint(0, 4)], **more)],
            [throw(**more)],
        ]
        for thread in threads:
            steps.append([each(thread, chance.randint(1, 3), chance.choice((None, 2)), chance.random() < 0.2, **more)])
            steps.append([branches(thread, chance.choice(threads), **more)])
        for name in children:
            steps.append(child(name, detached=chance.random() < 0.1, **more))
        chosen = chance.choice(steps)
        if len(chosen) == 2 or chosen[0].name:
            chosen[0].name = f"start-{place}"
            for waiting in (last.node.wait_for_child_wf for last in chosen[1:]):
                waiting.child_wf_run_source_node = waiting.child_wf_run_id.node_output.node_name = chosen[0].name
        failing = [raising("ValueError", "no")] * (chance.random() < 0.05)
        nodes += [*chosen, program(assign("n", ["binary", "+", var("n"), 1]), *failing, name=f"next-{place}")]
    nodes[-1].to = ["exit"]
    cleanup = program(assign("error", CAUGHT), name="cleanup")
    return [*nodes, cleanup, task("undo", shielded=True, compensates=True), program(["raise", var("error")])]


class Operator:
    """Does what workers, people and operators do, in any order."""

    def __init__(self, engine, chance):
        self.engine, self.chance, self.reported = engine, chance, set()

    def runs(self):
        return [run for _, run in invariants.objects(self.engine.view, tables.WF_RUNS)]

    def open_forms(self):
        return [form for _, form in invariants.objects(self.engine.view, tables.USER_TASK_RUNS) if form.status in OPEN]

    def act(self):
        engine, chance = self.engine, self.chance
        run = chance.choice(self.runs())
        thread = {
            "wf_run_id": run.id,
            "thread_run_number": chance.choice((0, chance.randint(0, run.greatest_threadrun_number))),
        }
        actions = [
            (4, lambda: engine.offer(chance.choice(("work", "work", "undo")))),
            (6, self.report),
            (1, lambda: engine.wait(chance.choice((0.001, 8)))),
            (1, lambda: engine.event("paid", id=keys.wf_run_text(run.id))),
            (0.2, lambda: engine.correlate("paid", "key")),
            (0.5, lambda: engine.event("moved")),
            (1, self.finish_form),
            (0.5, lambda: engine.call("StopWfRun", StopWfRunRequest(**thread))),
            (1, lambda: engine.call("ResumeWfRun", ResumeWfRunRequest(**thread))),
            (0.2, lambda: engine.call("AbortWfRun", AbortWfRunRequest(wf_run_id=run.id))),
            (0.05, lambda: engine.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id=run.id))),
            (3, lambda: self.rescue(thread)),
        ]
        weights, choices = zip(*actions, strict=True)
        try:
            chance.choices(choices, weights)[0]()
        except Refused as refused:
            assert refused.code in (Code.FAILED_PRECONDITION, Code.ALREADY_EXISTS), refused

    def rescue(self, thread):
        """A run that says that it can be rescued is not refused, unless its deadline has passed."""
        skip = self.chance.random() < 0.2
        promised = thread["wf_run_id"] == run_id() and thread["thread_run_number"] == 0 and self.engine.read().rescuable
        try:
            self.engine.call("RescueThreadRun", RescueThreadRunRequest(skip_current_node=skip, **thread))
        except Refused as refused:
            assert not promised or "deadline" in refused.message, refused

    def report(self):
        unreported = [place for place in range(len(self.engine.deliveries)) if place not in self.reported]
        if unreported:
            self.reported.add(place := self.chance.choice(unreported))
            engine, taken = self.engine, self.engine.delivered(place)
            handed_back = lambda taken: engine.report(taken, status=TASK_PENDING)  # noqa: E731
            self.chance.choices((engine.succeed, engine.crash, handed_back), (6, 3, 1))[0](taken)

    def finish_form(self):
        for opened in self.open_forms()[:1]:
            if self.chance.random() < 0.7:
                self.engine.call("CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=opened.id))
            else:
                self.engine.call("CancelUserTaskRun", CancelUserTaskRunRequest(user_task_run_id=opened.id))
