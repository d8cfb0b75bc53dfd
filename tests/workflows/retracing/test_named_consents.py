"""A repair that 0.3.0 made without today's consent is refused with the name of that consent, and works with it."""

import pytest

from konik.sdk import FailedPrecondition, workflow
from konik.testing import Cluster
from tests.workflows.limited_workflows import fail_on, go, note


def test_a_failed_call_is_repeated_with_other_arguments_by_again():
    def greeting(text):
        @workflow
        def greet() -> None:
            note(text)

        return greet

    cluster = Cluster(misspelt := greeting("helo"), retries=False)
    cluster.replace(note, fail_on("helo"))
    run = cluster.start(misspelt)
    cluster.deploy(fixed := greeting("hello"))
    report = cluster.migrate(fixed, failed=True, accept=["arguments:note"])
    assert not report.moved and "again:note" in str(report)
    cluster.migrate(fixed, failed=True, accept=["again:note"])
    assert (run.status, cluster.calls) == ("COMPLETED", [("note", "helo"), ("note", "hello")])


def test_a_rewind_passes_a_received_event_by_discard():
    @workflow
    def survey() -> str:
        note("question")
        return go.wait("reply") + go.wait("end")

    cluster = Cluster(survey)
    run = cluster.start(survey)
    cluster.send(go, "reply", "no")
    with pytest.raises(FailedPrecondition, match="accept discard:go"):
        run.rewind(to=note)
    run.rewind(to=note, accept=["discard:go"])
    cluster.send(go, "reply", "yes")
    cluster.send(go, "end", "!")
    assert run.result == "yes!"
