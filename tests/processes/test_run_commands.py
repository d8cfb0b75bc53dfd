"""`konik deploy`, `run`, `list`, `show` and what one does to runs, typed as people do, at a real node."""

import asyncio
import itertools
import json
import os
import select
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner, Result

from konik.sdk import Client, Worker, from_environment
from konik.sdk.cli.main import app
from konik.testing import replay
from tests.polling import eventually
from tests.processes.fork_server import run_konik
from tests.processes.http_calls import post
from tests.processes.server_processes import Cluster
from tests.samples import sample

pytestmark = pytest.mark.slow

PROGRAM = """
from dataclasses import dataclass
from konik.sdk import Event, ask, interrupt, task, wait_until, workflow

go = Event("go", int)
voted = Event("voted", int)

@task
def shout(text: str, times: int) -> str:
    if times == 13:
        raise LookupError(f"nobody hears {text}")
    return text.upper() * times

@workflow
def call_out(text: str, times: int = 1) -> str:
    return shout.options(retries=0)(text, times)

opened = Event("opened")

@workflow
def gate() -> str:
    opened.wait("gate")
    return "open"

@workflow
def gates(ids: list[str]) -> list[str]:
    return [gate.options(id=id)() for id in ids]

@dataclass
class Decision:
    is_fine: bool
    comment: str | None = None

@workflow
def decides(n: int) -> str:
    decision = ask(Decision, group="office")
    return "fine" if decision.is_fine and n > 1 else "no matter"

@workflow
def votes(needed: int) -> int:
    got = 0

    @interrupt(voted)
    def count(vote: int) -> None:
        nonlocal got
        got += vote

    wait_until(lambda: got >= needed)
    return got

@workflow
def waits(key: str) -> int:
    return go.wait(key) + 1
"""


class Shell:
    """Types commands for one node, in a folder with the program."""

    def __init__(self, server: str, folder: Path) -> None:
        self.server, self.folder = server, folder

    def ask(self, *words: str, given: str | None = None) -> Result:
        return CliRunner().invoke(app, [words[0], "--server", self.server, *words[1:]], input=given)

    def type(self, *words: str, given: str | None = None) -> str:
        ended = self.ask(*words, given=given)
        assert ended.exit_code == 0, ended.output
        return ended.output.strip()


@pytest.fixture(scope="module")
def shell(shared_cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """With a worker for its tasks."""
    folder = tmp_path_factory.mktemp("program")
    (folder / "pyproject.toml").write_text("project.name = 'calling'")  # Its workflows can then move to another module.
    (folder / "calling.py").write_text(PROGRAM)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        shell = Shell(shared_cluster.addresses[0], folder)
        shell.type("deploy", str(folder / "calling.py"), "--yes")
        ended = threading.Event()
        working = threading.Thread(target=lambda: asyncio.run(work(ended)))
        working.start()
        yield shell
        ended.set()
        working.join()


async def work(ended: threading.Event) -> None:
    tasks = sys.modules["calling"].call_out.tasks
    async with Client(**from_environment()) as client, Worker(client, tasks):
        await asyncio.to_thread(ended.wait)


def test_a_run_is_started_by_its_name_and_prints_what_it_returns(shell: Shell) -> None:
    assert shell.type("start", "call-out", "text=hey", "times=2", "--wait") == "HEYHEY"
    assert shell.type("start", "call-out", "text=42", "--id", "quiet") == "quiet"


def test_what_is_deployed_again_shows_what_has_changed(shell: Shell) -> None:
    assert shell.type("deploy", "calling:call_out") == "call-out is unchanged"
    changed = shell.folder / "changed.py"
    changed.write_text(PROGRAM.replace("+ 1", "+ 2"))
    refused = shell.ask("deploy", "changed:waits", given="n\n")
    assert "is registered" not in refused.output
    assert "-    return go.wait(key) + 1\n+    return go.wait(key) + 2\n" in refused.output
    assert "waits 0.1 is registered" in shell.type("deploy", "changed:waits", given="y\n")


def test_the_page_of_a_failed_run_has_the_reason_the_inputs_and_what_to_do(shell: Shell) -> None:
    failed = shell.ask("start", "call-out", "text=help", "times=13", "--wait", "--id", "unheard")
    assert failed.exit_code == 1 and "konik show unheard" in failed.output
    page = shell.type("show", "unheard")
    for part in ("shout has failed: TASK_FAILURE", "text = help", "LookupError: nobody hears help", "rescue unheard"):
        assert part in page
    shell.type("rescue", "unheard")
    eventually(lambda: "ERROR" in shell.type("show", "unheard"), "it fails again")


def test_a_run_that_waits_says_for_what_and_can_be_stopped_and_go_on(shell: Shell) -> None:
    shell.type("start", "waits", "key=k", "--id", "patient")
    assert "konik send go k" in shell.type("show", "patient")
    shell.type("pause", "patient")
    assert "konik resume patient" in shell.type("show", "patient")
    shell.type("resume", "patient")
    shell.type("pause", "patient")
    assert "PAUSED" in shell.type("show", "patient")
    shell.type("resume", "patient")
    shell.type("send", "go", "k", "41")
    eventually(lambda: "COMPLETED" in shell.type("show", "patient"), "it has its event")


def test_a_run_is_watched_until_it_has_ended(shell: Shell) -> None:
    shell.type("start", "waits", "key=w", "--id", "watched")
    words = [sys.executable, "-m", "konik.sdk.cli", "show", "--server", shell.server, "watched", "--watch"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as watching:
        with pytest.raises(subprocess.TimeoutExpired):
            watching.wait(timeout=3)
        shell.type("send", "go", "w", "41")
        assert "It has returned" in watching.communicate(timeout=30)[0]


def test_an_event_interrupts_a_run(shell: Shell) -> None:
    shell.type("start", "votes", "needed=3", "--id", "election")
    shell.type("interrupt", "election", "voted", "3")
    assert "It has returned 3" in shell.type("show", "election")
    assert "voted needs content" in shell.ask("interrupt", "election", "voted").output


def test_children_with_any_id_take_events_without_content(shell: Shell, shared_cluster: Cluster) -> None:
    shell.type("start", "gates", 'ids=["eu:7/a", "b_c", "d@e"]', "--id", "yard")
    shell.type("interrupt", "yard_eu:7/a", "opened")
    shell.type("send", "opened", "gate")
    event = {"wfRunId": {"id": "yard_d@e"}, "externalEventDefId": {"name": "opened"}}
    address = shared_cluster.http[shared_cluster.nodes[0].name]
    assert post(address, "PutExternalEvent", event, {"tenantid": os.environ["LHC_TENANT_ID"]}).status == 200
    shell.type("start", "gate", "--id", "started-open", "--event", "opened")
    for id in ("yard_eu:7/a", "yard_b_c", "yard_d@e", "yard", "started-open"):
        assert "It has returned" in shell.type("show", id)


def test_a_recorded_run_can_be_replayed(shell: Shell, tmp_path: Path) -> None:
    shell.type("deploy", "calling", "--yes")
    shell.type("start", "waits", "key=recorded", "--id", "recorded")
    shell.type("send", "go", "recorded", "41")
    shell.type("record", "recorded", str(tmp_path / "run.json"))
    calling = sys.modules["calling"]  # which `deploy` has imported
    assert replay(calling.waits, tmp_path / "run.json") == []
    assert (
        replay(calling.votes, tmp_path / "run.json", needed=0)[0]
        == "go was received, but the workflow no longer waits for it"
    )


def test_another_run_begins_with_the_same_inputs(shell: Shell) -> None:
    shell.type("start", "waits", "key=again", "--id", "first")
    second = shell.type("rerun", "first").strip()
    third = shell.type("rerun", "first", "key=other").strip()
    assert "konik send go again" in shell.type("show", second)
    assert "konik send go other" in shell.type("show", third)


def test_everything_can_be_found(shell: Shell) -> None:
    shell.type("start", "waits", "key=found", "--id", "found")
    assert "go" in shell.type("get", "externalEventDef", "go")
    assert yaml.safe_load(shell.type("get", "wf-run", "found", "-o", "yaml"))["status"] == "RUNNING"
    assert json.loads(shell.type("get", "nodeRun", "found/0/1", "-o", "json"))["node_name"] == "1-go-EXTERNAL_EVENT"
    found = shell.type(
        "search", "wfRun", "waits", "status=running", "earliest_start=1h", "-o", "json", "--limit", "500"
    )
    assert "found" in [json.loads(line)["id"]["id"] for line in found.splitlines()]
    listed = shell.type("list", "waits", "--where", "key=found", "-o", "json").splitlines()
    assert [json.loads(line)["id"]["id"] for line in listed] == ["found"]
    assert int(shell.type("count", "taskRun", "shout", "status=scheduled")) == 0
    assert "call-out" in shell.type("search", "wfSpec")


def test_whatever_else_a_cluster_can_do_is_a_call_away(shell: Shell, tmp_path: Path) -> None:
    shell.type("call", "PutTenant", "id=acme")
    (tmp_path / "quota.json").write_text('{"tenant": {"id": "acme"}, "writeRequestsPerSecond": 5}')
    shell.type("call", "PutQuota", "--file", str(tmp_path / "quota.json"))
    assert json.loads(shell.type("get", "quota", "acme", "-o", "json"))["write_requests_per_second"] == 5
    shell.type("delete", "quota", "acme", "--yes")
    assert "konik get" in shell.ask("get", "quota", "acme").output


def test_a_line_tells_of_each_run_that_begins_or_ends(shell: Shell) -> None:
    typed = [sys.executable, "-m", "konik.sdk.cli", "tail", "--server", shell.server]
    with subprocess.Popen(typed, stdout=subprocess.PIPE, text=True) as tail:
        assert tail.stdout is not None
        for number in itertools.count():  # until it looks
            shell.type("start", "waits", f"key=told-{number}", "--id", f"told-{number}")
            if select.select([tail.stdout], [], [], 1)[0]:
                break
        line = tail.stdout.readline()
        assert "told-" in line and "waits" in line and "RUNNING" in line
        tail.send_signal(signal.SIGINT)
    assert tail.returncode == 0


def test_a_run_is_deleted_only_once_somebody_has_agreed(shell: Shell) -> None:
    shell.type("start", "waits", "key=d", "--id", "deleted")
    assert "add --yes" in str(shell.ask("delete", "deleted").output)
    shell.type("delete", "deleted", given="n\n")
    assert "konik send go d" in shell.type("show", "deleted")
    shell.type("delete", "deleted", given="y\n")
    assert "there is no run deleted" in shell.ask("show", "deleted").output


def test_a_schedule_is_listed_until_it_is_stopped(shell: Shell) -> None:
    id = schedule(shell, "start", "waits", "* * * * *", "key=clock")
    assert id in (listed := schedule(shell, "list", "waits")) and "* * * * *" in listed and "key=clock" in listed
    schedule(shell, "delete", id)
    assert id not in schedule(shell, "list", "waits")
    assert f"there is no schedule {id}" in schedule(shell, "delete", id, exit_code=2)
    assert "cron" in schedule(shell, "start", "waits", "daily", "key=clock", exit_code=1)


def schedule(shell: Shell, *words: str, exit_code: int = 0) -> str:
    typed = ["schedule", words[0], "--server", shell.server, *words[1:]]
    ended = CliRunner().invoke(app, typed, env={"COLUMNS": "150"})
    assert ended.exit_code == exit_code, ended.output
    return ended.output.strip()


def test_a_form_is_filled_in(shell: Shell) -> None:
    shell.type("start", "decides", "n=1", "--id", "undecided")
    assert "konik answer 'undecided~" in shell.type("show", "undecided")
    shell.type("assign", "undecided", "--user", "bob")
    assert "already" in shell.ask("assign", "undecided", "--group", "office").output
    shell.type("assign", "undecided", "--group", "office", "--override-claim")
    assert "requires is_fine" in str(shell.ask("answer", "undecided", "comment=well").output)
    shell.type("answer", "undecided", "is_fine=true", "--user", "ada")
    assert "It has returned no matter" in shell.type("show", "undecided")


def test_nobody_is_waited_for_who_is_not_there(shell: Shell) -> None:
    asked = CliRunner().invoke(app, ["list", "--server", "127.0.0.1:9"])
    assert asked.exit_code == 1 and "nothing listens on this port" in asked.output


def test_runs_are_listed_with_the_latest_first(shell: Shell) -> None:
    for number in range(3):
        shell.type("start", "waits", f"key=l{number}", "--id", f"listed-{number}")
    listed = [
        json.loads(line)["id"]["id"] for line in shell.type("list", "waits", "-o", "json", "--limit", "2").splitlines()
    ]
    assert listed == ["listed-2", "listed-1"]
    assert "listed-0" in shell.type("list", "--status", "running")


@pytest.mark.parametrize(
    ("words", "message"),
    sample(
        (
            (("start", "call-out", "txt=hey"), "call-out has no input 'txt'; it has text, times"),
            (("start", "call-out", "text=hey", "text=you"), "text is given twice"),
            (("start", "call-out", "text=hey", "times=two"), "times: 'two' is not a whole number"),
            (("start", "cal-out"), "there is no workflow or task cal-out. `konik deploy` registers a workflow"),
            (("send", "go", "k"), "go needs content"),
            (("send", "gone", "k"), "there is no event gone"),
            (("answer", "quiet"), "the run quiet has no open form"),
            (("assign", "quiet"), "name the assignee"),
            (("show", "nobody"), "there is no run nobody"),
            (("get", "donkey", "1"), "'donkey' is an unknown kind to get; use one of"),
            (("get", "nodeRun", "a"), "GetNodeRun takes WF_RUN_ID THREAD_RUN_NUMBER POSITION, but got a"),
            (("search", "taskRun", "status=sleepy"), "status: 'sleepy' is not one of"),
            (("search", "taskRun", "colour=red"), "SearchTaskRun has no field 'colour'; it has"),
            (("call", "Dance"), "there is no method 'Dance'"),
            (("list", "--where", "a=b"), "name the workflow"),
            (("delete", "nobody", "--yes"), "there is no run nobody"),
            (("list", "--status", "sleepy"), "'sleepy' is not a status"),
            (("deploy", "nowhere"), "there is no module 'nowhere' here"),
        ),
        every=8,
    ),
    ids=lambda given: given[0] if isinstance(given, tuple) else "",
)
def test_a_mistake_is_one_line(shell: Shell, words: tuple[str, ...], message: str) -> None:
    typed = run_konik(words[0], "--server", shell.server, *words[1:])
    assert typed.returncode == 2
    assert message in typed.stderr and typed.stderr.count("\n") == 1


def test_a_graph_needs_no_server(shell: Shell) -> None:
    drawn = CliRunner().invoke(app, ["graph", "calling:call_out"]).output
    assert "1. task shout  calling.py:" in drawn and "TASK" not in drawn
    drawn = CliRunner().invoke(app, ["graph", "calling:call_out", "--nodes"]).output
    assert "1-shout-TASK(text, times)" in drawn and "calling.py" in drawn


def test_a_schedule_without_a_required_input_is_refused(shell: Shell) -> None:
    assert "call-out requires text; write text=VALUE" in schedule(shell, "start", "call-out", "* * * * *", exit_code=2)
