"""A requester with a real login, on a phone, through a failover."""

from contextlib import contextmanager

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient
from konik.sdk.admin import roles
from tests.console.browsing import answer
from tests.console.clusters import working
from tests.console.documents import SEEN
from tests.console.forms import PHONE, button, field, fill, look_at_both_widths
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.requesters import purchases
from tests.security.provider import AUDIENCE, mock_provider

pytestmark = pytest.mark.slow

QUOTE = {"name": "quote.txt", "mimeType": "text/plain", "buffer": b"900 for one laptop"}
NODES = ("node-1", "node-2", "node-3")


@pytest.fixture(scope="module")
def provider():
    with mock_provider() as provider:
        yield provider


@pytest.fixture(scope="module")
def ports():
    return dict(zip(NODES, free_ports(len(NODES)), strict=True))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, provider, ports):
    directory = tmp_path_factory.mktemp("cluster")
    certificate, key = Authority(directory / "ca").issue("server", "127.0.0.1")
    (files := directory / "files").mkdir()

    def listener(node):
        return f"""
            [listeners.web]
            protocol = "http"
            listen = "127.0.0.1:{ports[node]}"
            certificate = "{certificate}"
            key = "{key}"
            files = "{files}"
            oauth = {{ issuer = "{provider.issuer}", audience = "{AUDIENCE}", groups_claim = "groups" }}
        """

    async def grant(client):
        await roles.grant(client, roles.REQUESTER, "/staff", ["purchase"])

    with working(directory, len(NODES), [purchases.purchase], [purchases.order], grant, tables=listener) as cluster:
        yield cluster


@pytest.fixture
def log_in(browser, cluster, provider, ports):
    """Opens a follower's console on a phone. An error in the page, or a call that is denied, fails the test."""
    address = f"https://127.0.0.1:{ports[cluster.followers()[0].name]}"

    @contextmanager
    def log_in(user):
        token, errors = provider.sign({"sub": user, "scope": "openid", "groups": ["staff"]}), []
        with browser.new_page(base_url=address, ignore_https_errors=True, viewport=PHONE) as page:
            page.on("pageerror", lambda error: errors.append(error))
            page.on("response", lambda response: response.status == 403 and errors.append(response.url))
            page.add_init_script(f"sessionStorage.setItem('token', '{token}')")
            page.goto("/")
            yield page
        assert errors == []

    return log_in


def request(page, item, quote=None):
    page.get_by_role("link", name="New request").click()
    fill(page, {"Item": item, "Amount": "900", "Iban": "DE89"})
    if quote:
        field(page, "Quote").set_input_files(quote)
        expect(button(page, "Remove quote.txt")).to_be_visible()
        look_at_both_widths(page, SEEN / "new-request.png")
        page.set_viewport_size(PHONE)
    button(page, "Send the request").dblclick()
    expect(page.get_by_text("With finance")).to_be_visible()
    return page.url.rpartition("/")[2]


def test_an_admin_grants_the_role_for_named_workflows(page):
    page.goto("/#/access")
    groups = page.get_by_role("region", name="Groups")
    button(groups, "Grant a role").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Role").select_option("requester")
    dialog.get_by_label("Group").fill("interns")
    dialog.get_by_label("Requests the workflows").fill("purchase, payroll")
    button(dialog, "Grant a role").click()
    expect(groups).to_contain_text("requester of purchase, payroll in default")


def test_she_requests_with_a_file_withdraws_and_answers_and_a_colleague_sees_none_of_it(page, log_in, cluster):
    with log_in("ada") as ada, SyncClient(cluster.addresses) as client:
        expect(ada.get_by_role("heading", level=1)).to_have_text("New request: Purchase")
        menu = ada.get_by_role("navigation", name="Console").get_by_role("link")
        expect(menu).to_have_text(["New request", "My requests"])
        laptop = request(ada, "laptop", QUOTE)
        expect(ada.get_by_role("region", name="What you sent")).to_contain_text("masked")
        ada.evaluate("indexedDB.deleteDatabase('uploads')")  # The file must come from the node.
        ada.reload()
        with ada.expect_download() as download:
            ada.get_by_role("button", name="Download quote.txt").click()
        assert download.value.path().read_bytes() == QUOTE["buffer"]

        with log_in("bob") as bob:
            bob.goto(f"/#/runs/{laptop}")
            expect(bob.get_by_text("You have no such request.")).to_be_visible()
            request(bob, "chair")

        expect(button(ada, "Expedite")).to_have_count(0)
        answer(ada, "Withdraw", {})
        expect(ada.get_by_role("region", name="Outcome")).to_contain_text("withdrawn")

        phone = request(ada, "phone")
        ada.get_by_role("link", name="My requests").first.click()
        expect(ada.locator("tbody tr")).to_contain_text(["With finance", "withdrawn"])
        cluster.leader().kill()
        client.answer(phone, purchases.Approval("clarify", purchases.INTERNAL), "fiona")
        expect(ada.locator("tbody tr")).to_contain_text(["needs your answer", "withdrawn"])
        look_at_both_widths(ada, SEEN / "my-requests.png")
        ada.goto(f"/#/forms/{client.forms(phone)[0].id}")  # A notification has this link.
        answer(ada, "Withdraw", {})
        expect(ada.get_by_role("status").filter(has_text="Withdraw")).to_contain_text("Finance has already decided.")
        field(ada, "Reason").fill("travel")
        look_at_both_widths(ada, SEEN / "my-request.png")
        button(ada, "Answer").click()
        expect(ada.get_by_role("region", name="Outcome")).to_contain_text("ordered phone for travel")
        assert purchases.INTERNAL not in ada.content()
        client.run(purchases.purchase, phone).erase()
        expect(ada.get_by_text("it has been erased or deleted")).to_be_visible()
        ada.get_by_role("link", name="My requests").first.click()
        expect(ada.locator("tbody tr")).to_have_count(1)

    page.goto("/#/runs")
    expect(page.locator("tbody tr")).to_have_count(3)
    page.get_by_label("Started by").fill("Bob")
    expect(page.locator("tbody tr")).to_contain_text(["chair"])
    expect(page.locator("tbody tr")).to_have_count(1)
