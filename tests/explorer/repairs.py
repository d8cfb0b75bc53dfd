"""The stimuli of an operator who repairs a run. They are possible only in a workflow that is `Repairable`."""

from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.ids_pb2 import UserTaskRunId, WfRunId
from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.api.pb.user_task_pb2 import PutUserTaskRunCommentRequest, SaveUserTaskRunProgressRequest, UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import to_value
from konik.statemachine.runs.user_tasks import OPEN
from konik.testing.engine import Refused
from tests.explorer.constructs import Child, Repairable, Switchable, Undo, Until
from tests.explorer.exchanges import Collect, Votes
from tests.explorer.ledger import MAIN, OK, Mark
from tests.explorer.stimuli import Stimulus, stimulus

REPAIRS_MAX = 2
"""Of each kind."""
SLICES_MAX = 1_000


def _is_repairable(ledger):
    return bool(ledger.runs) and ledger.outcome != OK and bool(ledger.program.find(Repairable))


def repair(cluster, id, **action):
    request = RepairWfRunRequest(wf_run_id=id, action=action)
    for _ in range(SLICES_MAX):
        if (result := cluster.call("RepairWfRun", request, RepairResult)).is_done:
            return result
    raise AssertionError(f"the repair is not done after {SLICES_MAX} calls")


def _rewind(cluster, **request):
    """Gives the consents that a refusal asks for."""
    try:
        repair(cluster, WfRunId(id=cluster.run_id), rewind=request)
    except Refused as refused:
        if not (consents := refused.message.partition("To rewind anyway, accept ")[2]):
            raise
        repair(cluster, WfRunId(id=cluster.run_id), rewind={**request, "accept": consents.split(" and ")})


def _with(ledger, **changes):
    return ledger._replace(repairs=ledger.repairs._replace(**changes))


class Migrate(Stimulus):
    """Moves the run and its children to their other version, which has the same behaviour and other graph nodes."""

    weight = 2.0

    @staticmethod
    def is_possible(ledger):
        is_open = ledger.is_live or bool(ledger.runs) and ledger.runs[0].status == ERROR
        return _is_repairable(ledger) and is_open and ledger.repairs.migrations < REPAIRS_MAX

    def apply(self, ledger, cluster):
        reasons = []
        for each in (each for each in ledger.runs if each.outcome is None or each is ledger.runs[0]):
            run = cluster.get("GetWfRun", WfRunId.FromString(each.id), WfRun)
            run.wf_spec_id.revision = 1 - run.wf_spec_id.revision % 2
            migrate = {"wf_spec_id": run.wf_spec_id, "failed": each.outcome is not None}
            try:
                verdict = repair(cluster, run.id, migrate=migrate).verdict
                reasons += [] if verdict.moves else [verdict.findings[0].text]
            except Refused as refused:
                reasons.append(refused.message)
        return _with(ledger, migrations=ledger.repairs.migrations + 1, refusal="; ".join(reasons))


class Switch(Stimulus):
    """Deploys the other version from now on, and does with each run what the deploy's bulk job does."""

    weight = 6.0

    @staticmethod
    def is_possible(ledger):
        is_possible = _is_repairable(ledger) and ledger.is_connected and bool(ledger.program.find(Switchable))
        return is_possible and ledger.repairs.switches < REPAIRS_MAX

    def apply(self, ledger, cluster):
        version = ledger.program if ledger.repairs.switches % 2 else ledger.program.revised
        ids = {each.id.name: each.id for each in cluster.deploy(version)}
        for id in ids.values():
            cluster.call("PutSwitchRule", SwitchRule(wf_spec_id=id))
        for each in (each for each in ledger.runs if each.outcome is None and not ledger.repairs.is_rewinding):
            run = cluster.get("GetWfRun", WfRunId.FromString(each.id), WfRun)
            repair(cluster, run.id, migrate={"wf_spec_id": ids[run.wf_spec_id.name], "from_now_on": True})
        return _with(ledger, switches=ledger.repairs.switches + 1)


@stimulus
class Set(Stimulus):
    """Sets a variable that no code reads, or the flag that `Until` waits for."""

    name: str

    @classmethod
    def choices(cls, ledger):
        if not _is_repairable(ledger):
            return []
        names = ["setting"] * (ledger.repairs.setting < REPAIRS_MAX)
        names += ["is_released"] * (bool(ledger.program.find(Until)) and not ledger.repairs.is_released)
        return [cls(name) for name in names]

    def apply(self, ledger, cluster):
        value = ledger.repairs.setting + 1 if self.name == "setting" else True
        try:
            assignment = {"variables": {self.name: to_value(value)}, "accept": ["stale:approval"]}
            repair(cluster, WfRunId(id=cluster.run_id), assign=assignment)
        except Refused as refused:
            return _with(ledger, refusal=refused.message)
        return _with(ledger, refusal="", **{self.name: value})


@stimulus
class Rewind(Stimulus):
    """Rewinds the run to one of the steps that its body has taken since its start, restart or switch."""

    index: int
    compensate: bool

    @staticmethod
    def _steps(ledger):
        steps = [each for each in ledger.steps if each.thread == MAIN and each.site is not None]
        steps = [each for each in steps if each.position > max(ledger.first_position, ledger.repairs.switch_position)]
        return [each for each in steps if each.kind not in ("nop", "exit", "entrypoint", None)]

    @classmethod
    def choices(cls, ledger):
        if not _is_repairable(ledger) or ledger.repairs.rewinds >= REPAIRS_MAX:
            return []
        options = (False, True) if ledger.program.find(Undo | Child) else (False,)
        return [cls(index, each) for index in range(len(cls._steps(ledger))) for each in options]

    def step(self, ledger):
        return self._steps(ledger)[self.index]

    def subject(self, ledger):
        return self.step(ledger).call

    def apply(self, ledger, cluster):
        step = self.step(ledger)
        try:
            _rewind(cluster, position=step.position, compensate=self.compensate)
        except Refused as refused:
            return _with(ledger, refusal=refused.message)
        # The consent has discarded the open batches, so they count as received. That of a child workflow returns.
        waits = [e for e in ledger.open_steps if e.site and e.site.is_a(Collect) and not e.thread[0]]
        discarded = {
            Mark(each.site, each.scope, "received", content, ledger.now_ms)
            for each in waits
            for content in ledger.batch_before(each)
        }
        ledger = ledger._replace(receipts=ledger.receipts | discarded)
        target = step.position - (step.kind == "wait_for_child_wf")  # The node before it starts the child.
        ledger = ledger if ledger.is_live else ledger._replace(aborted=frozenset())
        return _with(ledger, rewinds=ledger.repairs.rewinds + 1, target=target, refusal="")


def open_forms(ledger, cluster):
    """Yields the steps that have an open form, each with that form."""
    for step in ledger.open_steps:
        if step.kind == "user_task" and step.work:
            form = cluster.get("GetUserTaskRun", UserTaskRunId.FromString(step.work), UserTaskRun)
            if form.status in OPEN:
                yield step, form


def work_on(step, form, cluster):
    """Saves a draft that names the step's call, and comments on it."""
    user = f"clerk of {form.id.user_task_guid}"
    draft = {"text": {"str": f"draft of {step.call}"}}
    save = SaveUserTaskRunProgressRequest(user_task_run_id=form.id, user_id=user, results=draft)
    if form.guest:
        cluster.call_as_guest("SaveGuestForm", form, results=save.results)
    else:
        cluster.call("SaveUserTaskRunProgress", save, UserTaskRun)
    comment = PutUserTaskRunCommentRequest(user_task_run_id=form.id, user_id=user, comment=step.call)
    cluster.call("PutUserTaskRunComment", comment, UserTaskRun)


class Work(Stimulus):
    """Works on each open form, once in a history. It leaves out the seats of a vote, because a draft claims one."""

    is_basic = False
    weight = 3.0

    @staticmethod
    def is_possible(ledger):
        has_form = any(step.kind == "user_task" for step in ledger.open_steps)
        return _is_repairable(ledger) and has_form and not ledger.repairs.drafts

    def apply(self, ledger, cluster):
        forms = [(step, form) for step, form in open_forms(ledger, cluster) if not step.site.is_a(Votes)]
        for step, form in forms:
            work_on(step, form, cluster)
        return _with(ledger, drafts=frozenset(step.work for step, _ in forms))
