"""The pages of webhooks, and the incident of a delivery."""

import json

import httpx
import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient
from tests.console.browsing import answer, look
from tests.console.clusters import working
from tests.console.limited_workflows import unused
from tests.workflows.webhooks.shop import buy, payment
from tests.workflows.webhooks.signatures import OTHER, SECRET, standard

HOSTILE = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, [buy], [unused], has_public=True) as cluster:
        cluster.webhook_secrets.mkdir(exist_ok=True)
        (cluster.webhook_secrets / "default.bank").write_text(SECRET)
        yield cluster


@pytest.mark.slow
def test_an_operator_finds_a_refusal_and_sends_a_failed_delivery_again(page, cluster):
    url = f"http://{cluster.public['node-1']}/webhooks/default/bank"
    body = json.dumps(payment(note=HOSTILE))
    for id, secret in (("1", SECRET), ("2", SECRET), ("3", OTHER)):
        httpx.post(url, content=body, headers=standard(body, id, secrets=[secret]))
    page.goto("/#/webhooks")
    expect(page.get_by_role("main")).to_contain_text(url)
    page.get_by_role("link", name="bank", exact=True).click()
    expect(page.get_by_role("region", name="Refusals")).to_contain_text("the signature is wrong")
    deliveries = page.get_by_role("region", name="Deliveries")
    expect(deliveries.locator("tbody tr")).to_contain_text(["its key is taken", "waiting"], ignore_case=True)
    look(page, "webhook")
    deliveries.get_by_role("link").first.click()
    expect(page.get_by_role("region", name="Body")).to_contain_text(HOSTILE)
    look(page, "delivery")
    page.get_by_role("link", name="its incident").click()
    page.get_by_role("link", name="its key is taken").click()
    expect(page.get_by_role("region", name="Deliveries").get_by_role("link")).to_have_count(1)
    look(page, "webhook-incident")
    with SyncClient(cluster.addresses) as client:
        runs = [client.start(buy, "a") for _ in range(2)]
        answer(page, "Rescue", {})
        assert [run.result() for run in runs] == [5, 5]
    expect(page.get_by_text("This incident has no deliveries left.")).to_be_visible()
