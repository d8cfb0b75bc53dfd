"""A large form or run is not stored as a command's result, and a repeated request still gets all of it."""

from dataclasses import dataclass

import pytest

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.api.pb.user_task_pb2 import AssignUserTaskRunRequest, UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Masked, ask, workflow
from konik.sdk.client.open_forms import FormId
from konik.statemachine import limits, version
from konik.statemachine.entry import ClientId
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.security.form_matrix import RESPONSES, acls

LONG = "x" * limits.WHOLE_RESULT_BYTES_MAX
SAM = CallerIdentity("sam", ("clerks",), is_login=True).pack()


@dataclass
class Report:
    text: str
    pin: Masked[str]


@workflow
def report() -> str:
    return ask(Report, group="clerks", notes=LONG).text


@pytest.fixture
def kit():
    kit = Cluster(report)
    kit.start(report.options(id="a"))
    grant(kit, "ACL_USER_TASK", "ANSWER")
    return kit


def grant(kit, resource, *actions):
    request = PutPrincipalRequest(id="sam", per_tenant_acls={"default": acls(resource, *actions)}, overwrite=True)
    kit.engine.call("PutPrincipal", request)


def longest_result(engine):
    return max(len(raw) for key, raw in engine.view.items() if key[:1] in (keys.SESSION_RESULT, keys.CLIENT_RESULT))


class Sent:
    """A command with a request id that has succeeded."""

    def __init__(self, engine, method, principal=SAM, **fields):
        self._engine = engine
        self._command = engine.command(
            method, METHODS[method].request(**fields), ClientId("once", engine.now_ms), principal=principal
        )
        self.first = self._answer(self._command)

    def again(self):
        """Repeats it under its number, and twice through another node."""
        other = self._command._replace(id=self._command.id._replace(node=f"node-{self._engine.index}"))
        answer = self._answer(self._command)
        assert self._answer(other) == self._answer(other) == answer
        return answer

    def _answer(self, command):
        (result,) = self._engine.apply(command)
        assert (result.code, result.message, self._engine.unexpected) == (Code.OK, "", [])
        return RESPONSES[command.method].FromString(result.body)


def of_form(kit):
    return {"user_task_run_id": FormId.parse(kit.forms()[0].id).task, "user_id": "sam"}


def comment(kit):
    return Sent(kit.engine, "PutUserTaskRunComment", comment="first", **of_form(kit))


def only_ids(form):
    return UserTaskRun(
        id=form.id, user_task_def_id=form.user_task_def_id, status=form.status, scheduled_time=form.scheduled_time
    )


@pytest.mark.parametrize(
    ("method", "fields"),
    [
        ("SaveUserTaskRunProgress", {"results": {"text": {"str": "draft"}}}),
        ("PutUserTaskRunComment", {"comment": "new"}),
        ("EditUserTaskRunComment", {"user_comment_id": 1, "comment": "new"}),
        ("DeleteUserTaskRunComment", {"user_comment_id": 1}),
    ],
)
def test_a_repeated_request_gets_the_whole_form_from_a_short_result(kit, method, fields):
    kit.comment_on_form(kit.forms()[0].id, "old", user="sam")
    kit.engine.apply(floors=(kit.engine.command("", UserTaskRun()).id,))  # Drops the results of the deploy.
    sent = Sent(kit.engine, method, **of_form(kit), **fields)
    assert sent.first.notes == LONG
    assert sent.again() == sent.first
    assert longest_result(kit.engine) < 100


def test_before_version_8_the_whole_form_is_stored(kit):
    kit.engine.view.put(version.KEY, keys.number(7))
    sent = comment(kit)
    kit.comment_on_form(kit.forms()[0].id, "later", user="bob")
    assert sent.again() == sent.first


def test_a_repetition_gets_the_current_form_without_the_secrets_of_others(kit):
    sent = comment(kit)
    with kit.called_by("bob"):
        kit.save_form(kit.forms()[0].id, {"text": "later", "pin": "secret"}, user="bob")
    form = sent.again()
    assert form.results["text"].str == "later"
    assert b"secret" not in form.SerializeToString()


def test_a_backend_without_read_gets_the_whole_form(kit):
    grant(kit, "ACL_USER_TASK", "RUN")
    sent = comment(kit)
    assert sent.again() == sent.first


def reassign(kit):
    request = AssignUserTaskRunRequest(user_task_run_id=of_form(kit)["user_task_run_id"], user_group="others")
    kit.engine.call("AssignUserTaskRun", request)


def revoke(kit):
    grant(kit, "ACL_TASK", "READ")


def delete(kit):
    kit.engine.call("DeleteWfRun", DeleteWfRunRequest(id={"id": "a"}))


def reuse_id(kit):
    delete(kit)
    kit.engine.wait(1)
    kit.start(report.options(id="a"))


@pytest.mark.parametrize("change", [reassign, revoke, delete, reuse_id])
def test_a_repetition_succeeds_with_the_ids_of_a_form_that_is_out_of_reach(kit, change):
    sent = comment(kit)
    change(kit)
    assert sent.again() == only_ids(sent.first)


def use(kit):
    fields = {"wf_spec_name": "report", "id": "a", "if_exists": "IF_EXISTS_USE", "variables": {"other": {"int": 1}}}
    return Sent(kit.engine, "RunWf", **fields)


def test_a_repeated_start_gets_the_whole_existing_run_with_its_remarks(kit):
    kit.answer(Report(LONG, "1234"))
    grant(kit, "ACL_WORKFLOW", "RUN", "READ")
    kit.engine.apply(floors=(kit.engine.command("", WfRun()).id,))
    sent = use(kit)
    assert sent.first.ByteSize() > len(LONG) and sent.first.differing_inputs == ["other"]
    assert sent.again() == sent.first
    assert longest_result(kit.engine) < 100

    grant(kit, "ACL_WORKFLOW", "RUN")
    assert (sent.again().id, sent.again().thread_runs) == (sent.first.id, [])


@workflow
def echo(text: str) -> str:
    return text


def test_a_starter_that_may_not_read_the_run_gets_its_first_answer(kit):
    kit.deploy(echo)
    grant(kit, "ACL_WORKFLOW", "RUN")
    sent = Sent(kit.engine, "RunWf", wf_spec_name="echo", variables={"text": {"str": LONG}})
    assert sent.first.ByteSize() > len(LONG)
    assert sent.again() == sent.first


def test_every_command_that_answers_with_a_form_or_a_run_stores_a_short_result():
    for name, response in RESPONSES.items():
        if response in (UserTaskRun, WfRun) and METHODS[name].kind.value == "command":
            assert METHODS[name].traits.answers_with.message is response, name
