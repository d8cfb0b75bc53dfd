"""The route of the public listener, over a state machine in memory. The providers' own libraries sign."""

import asyncio
import gc
import hmac
import json
import time
from types import SimpleNamespace
from urllib.parse import urlencode

import httpx
import pytest
import standardwebhooks

from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.webhooks_pb2 import ListWebhooksRequest, WebhookDef, WebhookList
from konik.cluster.callers.proposer import NO_LEADER, QUEUE_FULL, UNKNOWN_OUTCOME
from konik.cluster.gateway.webhook_refusals import WebhookRefusals
from konik.sdk import Event, Webhook, workflow
from konik.server.http.capacity import UNLIMITED
from konik.server.http.plain.responses import Problem
from konik.server.http.plain.spool import UploadSpool
from konik.server.http.public.budgets import Budgets
from konik.server.http.public.listener import PublicRoutes
from konik.server.http.public.requests import PublicServices
from konik.statemachine import version
from konik.statemachine.entry import ok, refused
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.webhooks.shop import buy, deliveries, is_stored, payment, refund, release, states
from tests.workflows.webhooks.signatures import BODY, OTHER, SECRET, standard

GITHUB_SECRET = "It's a Secret to Everybody"


class Node(Gateway):
    def __init__(self, folder):
        self.kit = Cluster(buy, refund, release)
        super().__init__(self.kit.engine)
        self.folder, self.refusal, self.asked, self.stale_view = folder, None, 0, None
        self.webhook_refusals = WebhookRefusals("node")
        self.partitions = SimpleNamespace(config=SimpleNamespace(node="node"), replica=lambda number, node: self)
        settings = SimpleNamespace(webhook_secrets=folder, url="")
        files = SimpleNamespace(spool=UploadSpool(folder, lambda: 0))
        self._routes = PublicRoutes(PublicServices(self, settings, files, UNLIMITED, Budgets(1 << 20)))
        for name, secret in (("bank", SECRET), ("stripe", SECRET), ("github", GITHUB_SECRET)):
            (folder / f"default.{name}").write_text(secret)

    async def operate(self, name, prefix):
        stored = self.stale_view or [
            WebhookDef.FromString(raw) for _, raw in self.kit.engine.view.scan(prefix, keys.after(prefix))
        ]
        return ok(WebhookList(results=stored).SerializeToString())

    async def command(self, *arguments):
        self.asked += 1
        return self.refusal or await super().command(*arguments)

    async def query(self, *arguments):
        self.asked += 1
        return self.refusal or await super().query(*arguments)

    def respond(self, method, path, body=None, headers=None):
        async def request():
            async with httpx.AsyncClient(transport=httpx.ASGITransport(self._routes), base_url="http://node") as client:
                return await client.request(method, path, content=body, headers=headers)

        return asyncio.run(request())

    def send(self, name, body, headers, tenant="default"):
        return self.respond("POST", f"/webhooks/{tenant}/{name}", body, headers).status_code

    def refusals(self):
        return [(refusal.status, refusal.count) for refusal in self.listed("bank").refusals]

    def listed(self, name):
        page = self.kit.engine.get("ListWebhooks", ListWebhooksRequest(name=name), WebhookList)
        (webhook,) = WebhookList.FromString(
            self.webhook_refusals.added_to("default", ok(page.SerializeToString())).body
        ).results
        return webhook


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path)


def github(body, event):
    return {
        "X-Hub-Signature-256": "sha256=" + hmac.digest(GITHUB_SECRET.encode(), body.encode(), "sha256").hex(),
        "X-GitHub-Event": event,
    }


def test_a_retry_with_a_new_timestamp_is_the_same_delivery_and_the_run_names_its_sender(node):
    assert [node.send("bank", BODY, standard(age=age)) for age in (290, 0, -290)] == [200] * 3
    assert node.kit.start(buy.options(id="run"), "ä").result == 5
    (event,) = node.kit.engine.get(
        "ListExternalEvents", ListExternalEventsRequest(wf_run_id={"id": "run"}), ExternalEventList
    ).results
    assert (event.caller, states(node.kit.engine)) == ("webhook:bank", ["DELIVERED"])


def test_an_unverified_request_gets_401_and_reaches_neither_the_leader_nor_the_log(node, capsys):
    right = standard()
    wrong = [
        {},
        standard(age=310),
        standard(age=-310),
        standard(secrets=[OTHER]),
        standard(BODY + " "),
        standard(id=""),
    ]
    wrong += [right | {name: text} for name in right for text in ("", "1", b"v1,\xe4")]
    wrong.append(right | {"webhook-signature": right["webhook-signature"].replace("v1,", "v1a,")})
    assert {node.send("bank", BODY, headers) for headers in wrong} == {401}
    assert (node.send("none", BODY, right), node.send("bank", BODY, right, "none")) == (404, 404)
    assert [node.send("bank", " " * size, right) for size in (2 << 20, 26 << 20)] == [401, 413]
    assert (node.asked, tuple(capsys.readouterr())) == (0, ("", ""))


def test_a_flood_displaces_no_other_refusal(node):
    unwanted = json.dumps({"type": "marker"})
    assert node.send("bank", unwanted, standard(unwanted)) == 204
    for number in range(40):
        node.send("bank", BODY, standard(id=str(number), secrets=[OTHER]))
    assert node.refusals() == [(401, 40), (204, 1)]
    assert not node.logged and not is_stored(node.kit.engine, "marker")


def test_a_lagging_node_does_not_ignore_a_new_route(node):
    node.stale_view = [
        WebhookDef(tenant="default", name="bank", signature="standard", routes=[{"when": [{"path": "type"}]}])
    ]
    assert node.send("bank", BODY, standard()) == 200


@pytest.mark.parametrize(
    "refusal",
    [
        NO_LEADER,
        QUEUE_FULL,
        UNKNOWN_OUTCOME,
        *(refused(code, "no") for code in (Code.RESOURCE_EXHAUSTED, Code.DEADLINE_EXCEEDED, Code.INTERNAL)),
    ],
)
def test_what_can_pass_with_time_gets_503(node, refusal):
    node.refusal = refusal
    assert [node.send("bank", body, standard(body)) for body in (BODY, "{}")] == [503, 503]
    assert node.refusals() == [(503, 2)]


def test_secrets_rotate_without_a_restart(node):
    def statuses():
        return [node.send("bank", BODY, standard(secrets=secrets)) for secrets in ([SECRET], [OTHER], [OTHER, SECRET])]

    assert statuses() == [200, 401, 200]
    (node.folder / "default.bank.2").write_text(OTHER)
    assert statuses() == [200, 200, 200]
    (node.folder / "default.bank").unlink()
    assert statuses() == [401, 200, 200]


def test_a_secret_is_read_as_people_save_it(node):
    for text, encoding in (
        (f"{SECRET}\n", "ascii"),
        (f" {SECRET} \r\n\r\n", "utf-8-sig"),
        (f"{SECRET}\r\n", "utf-16"),
        (SECRET[6:].rstrip("="), "ascii"),
    ):
        (node.folder / "default.bank").write_bytes(text.encode(encoding))
        assert node.send("bank", BODY, standard()) == 200


@pytest.mark.parametrize("name", ["bank", "stripe", "github"])
def test_a_missing_empty_or_malformed_secret_gets_503(node, name):
    file = node.folder / f"default.{name}"
    for content in (b"", b"\xef\xbb\xbf\r\n", f"# secret\n{SECRET}".encode(), b"caf\xe9"):
        file.write_bytes(content)
        assert node.send(name, BODY, standard()) == 503
    file.unlink()
    assert node.send(name, BODY, standard()) == 503


@pytest.mark.slow
def test_stripe(node):
    import stripe

    def header(body, age=0, secret=SECRET):
        seconds = int(time.time()) - age
        return f"t={seconds},v1={stripe.WebhookSignature._compute_signature(f'{seconds}.{body}', secret)}"

    def send(body, signature):
        return node.send("stripe", body, {"Stripe-Signature": signature})

    charge = {"object": {"amount": 5, "metadata": {"order": "a"}, "livemode": False}}
    first, retry = (
        json.dumps({"id": "evt_1", "type": "charge.succeeded", "data": charge, "pending_webhooks": count})
        for count in (2, 1)
    )
    assert stripe.WebhookSignature.verify_header(first, header(first), SECRET, 300)
    assert {
        send(first, wrong)
        for wrong in (
            header(first, 310),
            header(first, secret=OTHER),
            header(first).replace("v1", "v0"),
            header(retry),
            "t=,v1",
        )
    } == {401}
    rolled = header(retry, 290).replace(",", f",v1={'0' * 64},") + f",v0={'0' * 64}"
    assert [send(first, header(first)), send(retry, rolled)] == [200, 200]
    assert (node.kit.start(buy, "a").result, states(node.kit.engine, "stripe")) == (5, ["DELIVERED"])


def test_githubs_documented_vector_is_verified_and_kept(node):
    signature = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
    assert node.send("github", "Hello, World?", {"X-Hub-Signature-256": signature}) == 401
    assert node.send("github", "Hello, World!", {"X-Hub-Signature-256": signature}) == 200
    assert [delivery.error for delivery in deliveries(node.kit.engine, "github")] == ["the body is not valid JSON"]


@pytest.mark.parametrize("encode", [str, lambda text: urlencode({"payload": text})])
def test_a_github_delivery_is_known_by_its_id_and_its_body(node, encode):
    body = encode(json.dumps({"number": "7 + ä", "pull_request": {"merged": True}}))
    assert [node.send("github", body, github(body, event)) for event in ("ping", "issues")] == [204, 204]
    assert [is_repeated(node, body, id) for id in "aaba"] == [False, True, False, True]
    assert is_stored(node.kit.engine, "7 + ä")
    assert not is_repeated(node, body + " ", "a"), "the id is unsigned, so it must not displace another body"


def is_repeated(node, body, id):
    headers = github(body, "pull_request") | {"X-GitHub-Delivery": id}
    return node.respond("POST", "/webhooks/default/github", body, headers).json()["repeated"]


def test_a_github_delivery_from_before_the_upgrade_is_still_recognised(node, monkeypatch):
    body = json.dumps({"number": 7, "pull_request": {"merged": True}})
    with monkeypatch.context() as earlier:
        earlier.setattr(version, "GITHUB_DELIVERY_IDS", version.Change(version.KNOWN + 1))
        assert [is_repeated(node, body, id) for id in "ab"] == [False, True]
    assert is_repeated(node, body, "a")


def test_svix_has_its_own_names_for_the_headers(node):
    def svix(**options):
        return {name.replace("webhook", "svix"): value for name, value in standard(**options).items()}

    statuses = [node.send("bank", BODY, headers) for headers in (svix(age=310), svix(secrets=[OTHER]), svix(), svix())]
    assert (statuses, states(node.kit.engine)) == ([401, 401, 200, 200], ["WAITING"])


@pytest.mark.parametrize("headers", [standard(), standard(age=310), {}], ids=["signed", "expired", "unsigned"])
def test_a_challenge_is_answered_with_the_newest_secret_and_is_no_delivery(node, headers):
    challenge = "0njH7N3kV5eXPB+/eh+eoA2Ahvz2JgNp0iC/BLOl6yM="
    (node.folder / "default.bank.2").write_text(OTHER)
    response = node.respond("POST", "/webhooks/default/bank", BODY, headers | {"webhook-challenge": challenge})
    expected = standardwebhooks.Webhook(OTHER).endpoint_verification_response(challenge)
    assert (response.status_code, response.headers["webhook-challenge-response"]) == (204, expected)
    assert (node.asked, node.refusals()) == (0, [])
    assert node.send("github", BODY, {"webhook-challenge": challenge}) == 401


def stripe_event(node, name, **members):
    charge = {"object": {"amount": 5, "metadata": {"order": "a"}}}
    body = json.dumps({"id": "evt_1", "type": "charge.succeeded", "data": charge, **members})
    seconds = int(time.time())
    signature = hmac.digest(SECRET.encode(), f"{seconds}.{body}".encode(), "sha256").hex()
    return node.send(name, body, {"Stripe-Signature": f"t={seconds},v1={signature}"})


@pytest.mark.parametrize("padding", [0, pytest.param(1 << 20, marks=pytest.mark.slow)])
def test_a_test_event_of_a_connected_account_is_listed_with_its_remedy(node, padding):
    assert stripe_event(node, "stripe", account="acct_1", livemode=False, padding=" " * padding) == 204
    (refusal,) = node.listed("stripe").refusals
    assert '"livemode": False' in refusal.reason and states(node.kit.engine, "stripe") == []


@pytest.mark.parametrize("members", [{"account": "acct_1", "livemode": True}, {"livemode": False}])
def test_a_live_event_and_a_test_event_of_the_own_account_arrive(node, members):
    assert stripe_event(node, "stripe", **members) == 200
    assert node.kit.start(buy, "a").result == 5


def test_a_route_that_names_the_mode_takes_the_test_events_of_connected_accounts():
    tried = Event("tried", int)
    staging = Webhook("staging", tried, signature="stripe", when={"livemode": False}, key="id", content="cents")

    @workflow
    def try_out() -> int:
        return tried.wait("a")

    kit = Cluster(try_out)
    kit.deliver(staging, {"id": "a", "cents": 5, "account": "acct_1", "livemode": False})
    assert kit.start(try_out).result == 5


def test_the_root_answers_a_load_balancers_health_check(node):
    responses = [node.respond(method, "/") for method in ("GET", "HEAD")]
    assert [(response.status_code, response.content) for response in responses] == [(200, b"")] * 2
    assert node.asked == 0


@pytest.mark.slow
def test_of_a_large_body_only_the_selected_parts_enter_the_log(node):
    unread = ["marker ä" + "a" * 100] * 10_000
    paid = json.dumps(payment(files=unread))
    unwanted = json.dumps({"type": "disputed", "files": unread})
    form = urlencode({"payload": json.dumps({"files": unread, "number": 7, "pull_request": {"merged": True}})})
    assert [node.send("bank", body, standard(body)) for body in (paid, unwanted)] == [200, 204]
    assert node.send("github", form, github(form, "pull_request")) == 200
    assert (node.kit.start(buy, "a").result, node.kit.start(release, 7).status) == (5, "COMPLETED")
    assert len(node.logged) == 2 and not any(b"marker" in request for request in node.logged)


def test_a_large_body_waits_for_the_end_of_an_upgrade(node, monkeypatch):
    monkeypatch.setattr(version, "WEBHOOK_EXCERPTS", version.Change(version.KNOWN + 1))
    body = BODY + " " * (1 << 20)
    assert (node.send("bank", body, standard(body)), node.logged) == (503, [])


def test_a_refusal_is_freed_without_the_garbage_collector(node):
    """It would keep its body and its connection until the next full collection."""
    gc.collect(0)
    gc.disable()
    try:
        assert node.send("bank", BODY, {}) == 401
        assert not any(type(young) is Problem for young in gc.get_objects(0))
    finally:
        gc.enable()
