"""A program changes the settings of a limit that several workflows share."""

from unittest.mock import AsyncMock
from uuid import uuid4
from weakref import WeakValueDictionary

import pytest
from typer.testing import CliRunner

from konik.sdk import DeployError, PermissionDenied
from konik.sdk.cli.commands import worker
from konik.sdk.cli.main import app
from konik.sdk.language import primitives
from konik.sdk.language.attempts import run_blocking
from konik.testing.client import EngineClient
from tests.samples import sample
from tests.security.principals import act_with
from tests.workflows.limited_workflows import Desk, desk_of_version_3, user

each_way = pytest.mark.parametrize("way", ["register", "deploy"])


@pytest.fixture(params=sample([Desk, desk_of_version_3], every=2))
def desk(request, monkeypatch, any_version):
    """A cluster on which another process has deployed two workflows that share a lock."""
    desk = request.param(user("books", 1))
    desk.deploy(reports := user("reports", 1))
    desk.start(reports)
    monkeypatch.setattr(primitives, "_CALLEES", WeakValueDictionary())
    return desk


@each_way
def test_a_program_registers_its_workflows_one_by_one(desk, way, caplog):
    for each in [user(name, 5) for name in ("added", "books", "reports")]:
        getattr(desk.api, way)(each)
    assert desk.api.limit("ledger").concurrent == 5
    assert "ledger" not in caplog.text


@each_way
def test_a_program_whose_workflows_disagree_is_refused(desk, way):
    program = [user("books", 5), user("reports", 1)]
    with pytest.raises(DeployError, match="concurrent=1 for reports"):
        getattr(desk.api, way)(program[0])
    assert desk.api.limit("ledger").concurrent == 1


@each_way
def test_without_the_other_code_a_change_needs_force_once(desk, way):
    with pytest.raises(DeployError, match="concurrent=1 for books, reports"):
        getattr(desk.api, way)(user("added", 5))
    with pytest.raises(DeployError, match="concurrent=1 for reports"):
        getattr(desk.api, way)(user("books", 5))
    desk.deploy(user("books", 5), force=True)
    getattr(desk.api, way)(user("reports", 5))
    assert desk.api.limit("ledger").concurrent == 5


def test_a_process_with_both_the_old_and_the_new_code_is_refused(desk):
    program = [user("books", 5), user("reports", 5), user("reports", 1)]
    with pytest.raises(DeployError, match="concurrent=1 for reports"):
        desk.deploy(program[0])


@pytest.mark.parametrize("readable", [["books"], ["books", "ledger"]])
def test_a_caller_who_may_not_read_the_others_must_force_a_change(desk, readable):
    acls = [{"resources": ["ACL_WORKFLOW"], "allowed_actions": ["READ"], "name": each} for each in readable]
    act_with(desk, *acls, {"resources": ["ACL_WORKFLOW"], "allowed_actions": ["WRITE_METADATA"]})
    with pytest.raises(PermissionDenied, match="cannot be checked"):
        run_blocking(user("books", 5).register(EngineClient(desk.engine)))
    with pytest.raises(DeployError, match="cannot be checked.*READ.*force"):
        desk.api.deploy(user("books", 5))
    assert desk.api.deploy(user("books", 5), force=True)


PROGRAM = """
from konik.sdk import task
from tests.workflows.limited_workflows import user

@task
def note() -> str:
    return "noted"

books, reports = user("books", 5), user("reports", {})
"""


@pytest.mark.slow
@pytest.mark.parametrize("served", [["books"], ["books", "reports"]])
@pytest.mark.parametrize("number", [1, 5])
def test_konik_worker_changes_the_limit_only_if_its_workflows_agree(desk, served, number, tmp_path, monkeypatch):
    (path := tmp_path / f"program_{uuid4().hex}.py").write_text(PROGRAM.format(number))
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(worker, "ask", lambda server, certificates, serve: run_blocking(serve(desk.client())))
    monkeypatch.setattr(worker, "Worker", lambda *args, **options: AsyncMock())
    monkeypatch.setattr(worker, "_run", AsyncMock())
    monkeypatch.setattr(worker, "log_to_stderr", lambda level: None)
    result = CliRunner().invoke(app, ["worker", *(f"{path}:{each}" for each in ("note", *served))])
    assert (result.exit_code == 0) == (number == 5), result.output
    assert ("ledger" in f"{result.exception} {result.output}") == (number == 1)
    assert desk.api.limit("ledger").concurrent == number
