"""`konik queue`, and the states of calls in `list`, `show` and `incidents`."""

import json
import re
from datetime import timedelta

import pytest

from konik.sdk import task
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik


@task
def post(to: str) -> None:
    pass


@pytest.fixture
def cluster(monkeypatch):
    cluster = connect(monkeypatch, Cluster())
    cluster.start(post.options(id="later", delay=timedelta(days=1)), "alan")
    assert konik("queue", "pause", "post").stdout == "paused all queues of post\n"
    for name in ("ada", "bob"):
        cluster.start(post.options(id=name, queue="mial"), name)
    return cluster


def waiting():
    rows = map(json.loads, konik("queue", "--json").stdout.splitlines())
    return {row["name"]: (row["delayed"], row["queued"]) for row in rows if row["delayed"] or row["queued"]}


def test_the_view_counts_by_queue_and_state_and_names_the_pauses(cluster):
    assert waiting() == {"default": (1, 0), "mial": (0, 2)}
    shown = konik("queue", "post", "--queue", "mial").stdout
    assert re.search(r"post +mial +0 +0 +2 +0 +0 .* paused", shown) and "default" not in shown
    assert "Paused: all queues of post." in shown


def test_lists_show_and_filter_by_the_state_of_a_call(cluster):
    queued = konik("list", "--state", "Queued").stdout
    assert re.search("ada.*QUEUED.*to=ada", queued) and "later" not in queued
    assert konik("list", "--state", "running", "-o", "json").stdout == ""
    runs = map(json.loads, konik("list", "--status", "running", "-o", "json").stdout.splitlines())
    assert {(each["status"], each["call_state"]) for each in runs} == {("RUNNING", "QUEUED"), ("RUNNING", "DELAYED")}
    assert "QUEUED" in konik("show", "ada").stdout.splitlines()[0]


def test_calls_are_counted_moved_and_resumed(cluster):
    move = "queue", "move", "post", "--to", "default", "--yes"
    assert konik(*move, "--dry-run").stdout == "would move 2 waiting calls from all queues of post to default\n"
    assert konik(*move).stdout == "2 of 2 calls moved\n"
    assert waiting() == {"default": (1, 2)}
    konik("queue", "resume", "post")
    cluster.skip(timedelta(seconds=1))
    assert cluster.calls == [("post", "ada"), ("post", "bob")]


def test_jobs_are_counted_and_aborted(cluster):
    abort = "queue", "abort", "--queue", "mial", "--yes"
    assert "would abort 2 waiting jobs" in konik(*abort, "--dry-run").stdout
    assert konik(*abort).stdout == "2 of 2 jobs aborted\n"
    assert "no job waits" in konik(*abort).stdout and waiting() == {"default": (1, 0)}


def test_a_missing_or_misspelt_name_is_reported(cluster):
    assert "name a task" in konik("queue", "abort", "--yes", code=2).stderr
    assert "no task named psot" in konik("queue", "psot", code=1).stderr
    assert "check its name" in konik("queue", "pause", "--queue", "mali").stderr
    assert "check its name" in konik("queue", "move", "post", "--to", "mali", "--dry-run").stderr


def test_a_resume_names_the_pause_that_remains(cluster, caplog):
    cluster.resume_queue(queue="mial")
    cluster.pause_queue(queue="mial")
    cluster.resume_queue(post)
    cluster.resume_queue(queue="other")
    cluster.resume_queue(queue="mial")
    said = [each.partition(",")[0] for each in caplog.messages]
    assert said == ["The task post is still paused", "The queue mial is still paused"]
