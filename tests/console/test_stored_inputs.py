"""The console does not hand a run's objects to another run."""

from typing import Annotated

import pytest
from playwright.sync_api import expect

from konik.sdk import Sealed, SyncClient, configure_values, workflow
from tests.console.clusters import working
from tests.workflows.envelopes.clinic import KEY, Patient, echo, size

pytestmark = pytest.mark.slow


@workflow
def admit(patient: Annotated[Patient, Sealed()]) -> None:
    pass


@workflow
def count(number: Annotated[int, Sealed()]) -> None:
    pass


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    configure_values(objects=tmp_path_factory.mktemp("objects"), keys={"one": KEY})
    with working(tmp_path_factory.mktemp("clinic"), 1, [echo, admit, count], [size]) as cluster:
        yield cluster
    configure_values()


def opened(page, cluster, workflow, argument):
    with SyncClient(cluster.addresses) as client:
        run = client.start(workflow, argument)
        run.result(30)
    page.goto(f"/#/runs/{run.id}")
    return run.id


@pytest.mark.parametrize(("workflow", "argument"), [(echo, b"scan"), (admit, Patient("Ada", "1", b"scan"))])
def test_a_run_with_a_stored_input_is_not_started_again(page, cluster, workflow, argument):
    id = opened(page, cluster, workflow, argument)

    page.get_by_role("button", name="Rerun").click()

    expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text(f"konik rerun {id}")
    expect(page.get_by_role("dialog").get_by_role("button", name="Rerun")).to_be_disabled()


def test_a_run_whose_sealed_input_can_have_no_object_is_started_again(page, cluster):
    id = opened(page, cluster, count, 17)

    page.get_by_role("button", name="Rerun").click()
    page.get_by_role("dialog").get_by_role("button", name="Rerun").click()

    expect(page.get_by_role("heading", level=1)).not_to_contain_text(id)


@pytest.mark.parametrize(("workflow", "argument", "kind"), [(echo, b"scan", "stored"), (count, 17, "sealed")])
def test_an_envelope_is_shown_as_its_kind(page, cluster, workflow, argument, kind):
    opened(page, cluster, workflow, argument)

    expect(page.get_by_role("region", name="Variables", exact=True).get_by_role("cell").first).to_have_text(kind)
    expect(page.get_by_role("main")).not_to_contain_text("$s")
