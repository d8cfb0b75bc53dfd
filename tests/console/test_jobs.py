"""An operator finds and cancels the bulk jobs that others have started."""

from urllib.parse import urlsplit

import pytest
from google.protobuf import json_format
from playwright.sync_api import expect

from konik.api.pb.bulk_job_pb2 import BulkJob, BulkJobIdList
from konik.statemachine.registry import METHODS, MethodKind
from tests.console.browsing import answer, look
from tests.workflows.bulk_jobs import Shop

pytestmark = pytest.mark.slow


def test_running_jobs_are_listed_and_cancelled(page):
    """The test kit answers the calls about jobs. Its clock stands still, so they cannot finish before the click."""
    shop = Shop()
    migration = shop.migrate()
    shop.step(4)
    shop.delete()

    def from_the_kit(route):
        method = METHODS[urlsplit(route.request.url).path.rpartition("/")[2]]
        request = json_format.Parse(route.request.post_data, method.request())
        ask = shop.engine.call if method.kind is MethodKind.COMMAND else shop.engine.get
        response = ask(method.name, request, BulkJobIdList if method.name == "SearchBulkJob" else BulkJob)
        route.fulfill(json=json_format.MessageToDict(response))

    page.route("**/*BulkJob", from_the_kit)
    page.goto("/#/incidents")
    jobs = page.get_by_role("region", name="Bulk jobs")
    expect(jobs.get_by_role("status")).to_have_text(["So far 4 of 4 runs moved", "Running"])
    answer(page, "Cancel the job", {})
    expect(jobs.get_by_role("status")).to_have_text(["Cancelled: 4 of 4 runs moved", "Running"])
    expect(jobs).to_contain_text("the principal anonymous has cancelled it")
    assert shop.job(migration).state == "cancelled"
    look(page, "jobs")
