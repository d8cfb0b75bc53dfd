"""A run of 0.7.0 shows what its code showed, and can move to code with `reveal`. Its form's secrets are hidden."""

import pytest

from konik.api.pb.queries_pb2 import ListUserTaskRunRequest, UserTaskRunList
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, SaveUserTaskRunProgressRequest, UserTaskRun
from konik.sdk import WorkflowSyntaxError
from tests.releases.live_runs import left_by, upgraded
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow

PROGRAM = """
from typing import Annotated
from pydantic import BaseModel, SecretStr
from konik.sdk import *

status = Request("status", str, reply=str)
charged = WorkflowEvent("charged", str)

class Login(BaseModel):
    note: str
    password: SecretStr
    pin: Annotated[int, Var(masked=True)]

@task
def charge(card: Masked[str]) -> str:
    return "receipt"

@workflow
def buy(card: Masked[str]) -> str:
    receipt = ""

    @interrupt(status)
    def on_status(_: str) -> str:
        return receipt

    receipt = charge(card)
    charged.throw(card[:2])
    login = ask(Login, group="staff", title=f"card {card[-4:]}")
    return f"{card[-4:]} {login.pin}"

def before_upgrade(cluster):
    cluster.deploy(buy)
    cluster.start(buy.options(id="a"), "42421881")
"""
REVEALING = PROGRAM.replace("card[-4:]", "reveal(card[-4:])").replace("card[:2]", "reveal(card[:2])")
REVEALING = REVEALING.replace("login.pin", "reveal(login.pin)")
SECRETS = {"note": {"str": "public"}, "password": {"str": "hunter2"}, "pin": {"int": 4711}}


@pytest.fixture(scope="module")
def state():
    return left_by("7cc9a3f1", PROGRAM)[0]


def form_of(cluster):
    request = ListUserTaskRunRequest(wf_run_id={"id": "a"})
    return cluster.engine.get("ListUserTaskRuns", request, UserTaskRunList).results[0]


def test_the_deploy_names_the_lines_to_change():
    with pytest.raises(WorkflowSyntaxError) as raised:
        module_of(PROGRAM).buy.compile()
    assert [each.text.split()[0][:6] for each in (raised.value, *raised.value.others)] == ["charge", "login", "return"]


@pytest.mark.parametrize("migrates", [False, True])
def test_a_live_run_finishes_and_hides_the_secrets_of_its_form(state, migrates):
    program = module_of(REVEALING)
    cluster = upgraded(state, [program.charge])
    run = cluster.run(program.buy, "a")
    if migrates:
        cluster.deploy(program.buy)
        assert run.migrate().moved and cluster.request(run, program.status, "") == "receipt"
    given = {"user_task_run_id": form_of(cluster).id, "user_id": "ada"}
    saving = SaveUserTaskRunProgressRequest(policy="IGNORE_CLAIM", results=SECRETS, **given)
    saved = cluster.engine.call("SaveUserTaskRunProgress", saving, UserTaskRun)
    for form in (saved, form_of(cluster)):
        assert [form.results[name].str for name in SECRETS] == ["public", "*****", "*****"]
    cluster.engine.call("CompleteUserTaskRun", CompleteUserTaskRunRequest(results=saved.results, **given))
    assert run.result == "1881 4711" and "hunter2" not in str(form_of(cluster))


def test_a_form_that_was_answered_before_the_upgrade_hides_its_secrets():
    answered = PROGRAM + '    cluster.answer(Login(note="public", password="hunter2", pin=4711), "ada")\n'
    form = form_of(upgraded(left_by("7cc9a3f1", answered)[0], []))
    assert [form.results[name].str for name in SECRETS] == ["public", "*****", "*****"]


def test_an_answer_that_its_code_assigns_to_a_masked_variable_is_listed_as_masked():
    hiding = PROGRAM.replace("login = ask", "login: Masked[Login] = ask").replace(": SecretStr", ": str")
    hiding = hiding.replace("Annotated[int, Var(masked=True)]", "int")
    answered = hiding + '    cluster.answer(Login(note="public", password="hunter2", pin=4711), "ada")\n'
    (found,) = upgraded(left_by("7cc9a3f1", answered)[0], []).answers().forms
    assert set(found.values.values()) == {"*****"}
