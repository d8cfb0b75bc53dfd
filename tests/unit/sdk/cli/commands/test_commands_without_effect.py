"""A command that cannot have its effect says so."""

from datetime import timedelta
from unittest.mock import Mock

import pytest

from konik.sdk import Event, FailedPrecondition, interrupt, sleep, spawn, task, workflow
from konik.testing import Cluster
from tests.unit.sdk.cli.runner import konik

noted = Event("note-added", str)


@task
def work() -> None:
    pass


@workflow(hold_failures=timedelta(days=1))
def notes() -> list[str]:
    seen: list[str] = []

    @interrupt(noted)
    def note(text: str) -> None:
        seen.append(text)

    work()
    sleep(timedelta(hours=1))
    return seen


@pytest.fixture
def cluster(monkeypatch):
    cluster = Cluster(notes, retries=False)
    monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: cluster.client())
    return cluster


def test_an_interrupt_is_refused_only_once_its_run_has_finished(cluster, caplog):
    cluster.interrupt("n", noted, "early")
    run = cluster.start(notes.options(id="n"))
    run.pause()
    cluster.interrupt(run, noted, "paused")
    assert konik("interrupt", "n", "note-added", "typed").stderr == ""
    run.resume()
    cluster.skip(timedelta(hours=1))
    assert (run.result, caplog.messages) == (["early", "paused", "typed"], [])

    with pytest.raises(FailedPrecondition, match="has finished"):
        cluster.interrupt(run, noted, "late")


def test_resuming_a_held_run_points_to_rescue(cluster):
    cluster.start(notes.options(id="fine")).pause()
    assert konik("resume", "fine").stderr == ""
    cluster.replace(work, Mock(side_effect=OSError))
    cluster.start(notes.options(id="held"))
    assert "held still holds a failure. `konik rescue`" in konik("resume", "held").stderr


@pytest.mark.parametrize("command", ["pause", "resume"])
def test_pausing_or_resuming_a_finished_run_says_that_it_has_finished(cluster, command):
    cluster.start(notes.options(id="n"))
    cluster.skip(timedelta(hours=1))
    assert konik(command, "n").stderr == "n has finished with COMPLETED\n"


def test_a_deletion_names_the_children_that_stay(cluster):
    @workflow
    def idle() -> None:
        pass

    @workflow
    def calls_and_spawns() -> None:
        idle()
        spawn(idle)

    cluster.deploy(calls_and_spawns)
    cluster.start(calls_and_spawns.options(id="p"))
    (line,) = konik("delete", "p", "--yes").stderr.splitlines()
    assert line.startswith("the child workflow p_")
