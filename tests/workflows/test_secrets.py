"""Masked stays masked: whatever a workflow computes from a secret, its deploy is refused or no reader gets it."""

import sys
from contextlib import suppress
from datetime import timedelta

import pydantic
import pytest

from konik.api.pb.queries_pb2 import SearchVariableRequest, VariableIdList
from konik.sdk import HandlerFailed, RequestError, ValueConversionError, WorkflowSyntaxError, to_value
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.engine.feed import Feed
from tests.samples import batches
from tests.workflows.generated.comparison import load
from tests.workflows.secrets import library
from tests.workflows.secrets.library import CANARY, VALUE, Card, Login, Settings, Signup
from tests.workflows.secrets.reader import answers
from tests.workflows.secrets.writer import ENDINGS, LINKS, SHOWING, SOURCES, Story

SETTINGS = Settings(key=pydantic.SecretStr(VALUE))


def played(story):
    try:
        return play(story, load(story.text(), "story").flow)
    finally:
        del sys.modules["story"]


def play(story, flow):
    cluster = Cluster(flow, retries=True)
    Feed(cluster.engine)
    if story.source == "event":
        cluster.send(library.told, "key", VALUE)
    run = cluster.start(flow, "public", VALUE, Login("ada", VALUE), Card("ada", VALUE), SETTINGS)
    if story.source == "interrupt":
        cluster.interrupt(run, library.whispered, VALUE)
    if story.source.startswith("form"):
        answer = SETTINGS if "SecretStr" in story.source else Signup("ada", VALUE, VALUE)
        with cluster.called_by("customer"):
            cluster.answer(answer, "customer")
    for _ in range(story.links.count("error of a handler") + (story.ending == "handler")):
        cluster.skip(timedelta(seconds=10))
        cluster.interrupt(run, library.poked, "")
    cluster.skip(timedelta(seconds=10))
    for content in ("", "value") if story.ending == "reply" else ():
        with suppress(HandlerFailed, ValueConversionError):
            cluster.request(run, library.asked, content)
    if story.ending == "plain reply":
        cluster.request(run, library.inquired, "")
    return cluster, run


def leaks(story):
    """The queries that reveal the secret."""
    cluster, run = played(story)
    (last,) = [call[1] for call in cluster.calls if call[0] == "arrived"]
    assert CANARY in last, "the mask has changed what the workflow computes"
    assert run.variables["shown"] == "PUBLIC", "the mask has spread to other data"
    found = {method for method, answer in answers(cluster.engine, run.id) if CANARY in str(answer)}
    found |= {"AwaitChanges" for change in Feed(cluster.engine).read() if CANARY.encode() in change.SerializeToString()}
    for name in run.variables:
        for value in (VALUE, last):
            with suppress(Refused):
                request = SearchVariableRequest(wf_spec_name="flow", var_name=name, value=to_value(value))
                found |= {
                    "SearchVariable" for _ in cluster.engine.get("SearchVariable", request, VariableIdList).results
                }
    for path in ("pin", "login.password", "card.number", "settings.key"):
        with suppress(RequestError):
            found |= {"SearchWfRun" for _ in cluster.runs(run.workflow, where={path: VALUE})}
    return found


def is_refused(story):
    try:
        played(story)
    except WorkflowSyntaxError as refusal:
        assert "readers would see masked data" in refusal.msg and not refusal.others, story
        return True
    return False


def is_safe(story):
    """A task is trusted to keep its secret out of a result whose type has no mask, and those of the library do not."""
    if story.ending not in SHOWING:
        return not leaks(story)
    return is_refused(story) or story.source in TASK_SOURCES or not TASK_LINKS.isdisjoint(story.links)


TASK_SOURCES = {"pydantic", "form with SecretStr"}
TASK_LINKS = {"task", "field of a task's result", "unmasked field of a task's result", "checkpoint", "group", "first"}


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
def test_a_secret_is_masked_from_its_source(source):
    assert is_safe(Story(source, (), "log")) and is_safe(Story(source, (), "result"))


@pytest.mark.slow
@pytest.mark.parametrize("link", LINKS)
def test_a_secret_stays_masked_through_a_computation(link):
    assert is_safe(Story("input", (link,), "log")) and is_safe(Story("input", (link,), "result"))


@pytest.mark.slow
@pytest.mark.parametrize("ending", ENDINGS)
def test_a_secret_stays_masked_however_the_run_ends(ending):
    assert not leaks(Story("input", (), ending))


@pytest.mark.slow
@pytest.mark.parametrize("ending", SHOWING)
def test_a_secret_reaches_readers_only_through_reveal(ending):
    assert is_refused(Story("input", (), ending))
    assert leaks(Story("input", (), ending, reveals=True))


def test_a_secret_stays_masked_in_a_few_workflows():
    assert [story for story in map(Story.drawn, range(3)) if not is_safe(story)] == []


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(3, 12), *batches(12, 400, size=8)], ids=str)
def test_a_secret_stays_masked_in_random_workflows(seeds):
    assert [story for story in map(Story.drawn, seeds) if not is_safe(story)] == []


@pytest.mark.slow
def test_the_reader_reaches_every_query_that_can_hold_a_value_of_a_run():
    stories = [
        Story("event", ("checkpoint", "group", "child", "error of a handler"), "masked event"),
        Story("input", (), "reply"),
        Story("input", (), "retrying task"),
    ]
    runs = map(played, stories)
    answered = {
        name for cluster, run in runs for name, answer in answers(cluster.engine, run.id) if type(answer) is not str
    }
    assert answered >= set(
        """
        AwaitReply AwaitWfRun AwaitWorkflowEvent AwaitWorkflowEvents CountSteps GetCheckpoint GetExternalEvent
        GetInactiveThreadRun GetNodeRun GetTaskRun GetVariable GetWfRun GetWfSpec GetWorkflowEvent ListExternalEvents
        ListIncidentRuns ListIncidents ListNodeRuns ListRunActions ListRuns ListTaskRuns ListThreadRuns ListVariables
        ListWorkflowEvents GetOutcome ListRunRows
        """.split()
    )
