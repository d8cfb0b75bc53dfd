"""A loan and examples/claims in a browser. People log in at a real Keycloak, and get their roles from their groups."""

import re
from contextlib import ExitStack
from dataclasses import replace

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient, configure_values
from konik.sdk.admin import roles
from tests.console import keycloak
from tests.console.browsing import answer, take
from tests.console.clusters import working
from tests.console.documents import ROOT, SEEN
from tests.console.forms import DESKTOP, button, expect_error, field, fill, look_at_both_widths
from tests.console.loans import APPLICATIONS, loan
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.authority import Authority

with pytest.MonkeyPatch.context() as patch:
    patch.syspath_prepend(ROOT / "examples" / "claims")
    import bank
    from claims import settle
    from samples import CLAIMS, photo

pytestmark = pytest.mark.slow

USERS = {
    "sam": ["sales", "credit"],
    "carol": ["credit"],
    "chris": ["credit"],
    "rita": ["risk", "compliance"],
    "colin": ["compliance"],
    "hanna": ["heads-of-credit"],
    "ian": ["interns"],
    "ada": ["adjusters"],
    "paul": ["approvers"],
    "petra": ["approvers"],
    "lena": ["leads"],
    "susi": ["helpdesk"],
}
ROLES = {"sales": "operator", "heads-of-credit": "supervisor", "helpdesk": "support"} | dict.fromkeys(
    ("credit", "risk", "compliance", "adjusters", "approvers"), "reviewer"
)


@pytest.fixture(scope="module")
def address():
    return f"127.0.0.1:{free_ports(1)[0]}"


@pytest.fixture(scope="module")
def provider(tmp_path_factory, address):
    with keycloak.running(tmp_path_factory.mktemp("keycloak")) as provider:
        provider.create_realm(USERS, f"https://{address}/")
        yield provider


@pytest.fixture(scope="module")
def client(tmp_path_factory, provider, address):
    directory = tmp_path_factory.mktemp("bank")
    certificate, key = Authority(directory / "ca").issue("server", "127.0.0.1")
    listener = f"""
        [listeners.web]
        listen = "{address}"
        protocol = "http"
        certificate = "{certificate}"
        key = "{key}"
        files = "{directory / "objects"}"
        [listeners.web.oauth]
        issuer = "{provider.issuer}"
        audience = "{keycloak.AUDIENCE}"
        login_client = "{keycloak.CLIENT}"
        user_claim = "preferred_username"
        groups_claim = "groups"
        ignore_case = true
    """

    async def grant(client):
        for group, role in ROLES.items():
            await roles.grant(client, role, roles.group_id(group))
        await roles.grant(client, "lead", roles.group_id("leads"), ["adjusters"])

    configure_values(objects=directory / "objects")
    tasks = [*loan.tasks, *settle.tasks]
    with (
        working(
            directory / "nodes", 1, [loan, settle], tasks, grant, tables=lambda node: listener, has_public=True
        ) as cluster,
        SyncClient(cluster.addresses) as client,
        pytest.MonkeyPatch.context() as patch,
    ):
        cluster.webhook_secrets.mkdir()
        (cluster.webhook_secrets / "default.bank").write_text(bank.SECRET)
        patch.setenv("CLAIMS_PUBLIC_LISTENER", cluster.public["node-1"])
        yield client
    configure_values()


@pytest.fixture
def visit(browser, client, address):
    """Opens an address in a user's own browser, and logs in."""
    errors = []
    with ExitStack() as stack:

        def visit(user, path="/", **options):
            options |= {"base_url": f"https://{address}", "ignore_https_errors": True, "viewport": DESKTOP}
            context = browser.new_context(**options)
            page = stack.enter_context(context).new_page()
            page.on("pageerror", lambda error: errors.append(error))
            page.goto(path)
            log_in(page, user)
            return page

        yield visit
    assert errors == []


def log_in(page, user):
    button(page, "Log in").click()
    page.locator("#username").fill(user)
    page.locator("#password").fill(keycloak.PASSWORD)
    page.locator("#kc-login").click()
    expect(page.locator(".me")).to_contain_text(user)


def new_review(client, customer):
    """Returns the address that the mail about a new loan has."""
    run = client.start(loan, replace(APPLICATIONS[0], customer=customer))
    [form] = eventually(lambda: client.forms(run), "the review is open")
    return f"/#/forms/{form.id}"


def expect_refusal(page):
    expect(page.get_by_text("You cannot answer this form")).to_be_visible()
    expect(page.get_by_role("button", name=re.compile("Claim|Save"))).to_have_count(0)
    expect(page.get_by_role("button", name="Answer")).to_be_disabled()


def test_a_loan_is_paid_after_three_different_people_have_approved_it(visit, client, images):
    sam = visit("sam", "/#/workflows/loan")
    application = {"Customer": "Ada Okafor", "Amount": "12000.00", "Yearly income": "58000.00", "Purpose": "A van"}
    answer(sam, "Start", application | {"Documents": "https://example.com/files/17", "Adviser": "alex"})
    sam.get_by_role("region", name="Waiting for").get_by_role("link", name="review", exact=True).click()
    expect_refusal(sam)
    sam.goto("/#/forms")
    expect(sam.get_by_role("row").filter(has_text="Okafor")).to_contain_text("Somebody else must answer it")
    sam.close()
    [run] = [client.run(loan, each.run) for each in client.forms(group="credit") if "Okafor" in each.title]
    client.start_many(loan, [(each,) for each in APPLICATIONS[1:]])

    carol = visit("carol")
    expect(carol.get_by_role("navigation", name="Console").get_by_role("link")).to_have_text(["Forms"])
    expect(carol.get_by_role("row").filter(has_text="Chen Wei")).to_contain_text("in 2 days")
    look_at_both_widths(carol, images / "inbox.png")
    carol.get_by_role("link", name="Review: Ada Okafor, 12000.00").click()
    expect(carol.get_by_role("link", name="https://example.com/files/17")).to_be_visible()
    expect(field(carol, "I am")).to_have_count(0)
    button(carol, "Claim").click()
    expect(field(carol, "Amount")).to_have_value("12000.00")
    button(carol, "Add to Collateral").click()
    fill(carol, {"Amount": "11,50", "Months": "480", "Description": "The van", "Value": "9000.0001"})
    button(carol, "Answer").click()
    expect_error(field(carol, "Amount"), "as in 12000.50")
    expect_error(field(carol, "Months"), "Expected at most 120")
    look_at_both_widths(carol, SEEN / "wrong-answer.png")
    fill(carol, {"Amount": "11500.10", "Months": "36"})
    button(carol, "Answer").click()
    expect_error(field(carol, "Value"), "0.01")  # Only the cluster checks this.
    fill(carol, {"Value": "9000.00", "Comment": "The dealer has lowered the price."})
    button(carol, "Add").click()
    expect(carol.get_by_role("region", name="History")).to_contain_text("carol: The dealer")
    button(carol, "Save").click()
    expect(carol.get_by_role("region", name="History")).to_contain_text(re.compile("claimed by carol.*saved by carol"))
    look_at_both_widths(carol, SEEN / "loan.png")
    button(carol, "Answer").dblclick()
    expect(carol.get_by_text("Answered by carol.")).to_be_focused()
    carol.get_by_role("link", name="Back to the inbox").click()
    carol.get_by_role("link", name="Answered 1").click()
    expect(carol.locator("tbody tr")).to_have_text([re.compile("Ada Okafor")])

    links = {each.group: f"/#/forms/{each.id}" for each in client.forms(run)}
    carol.goto(links["risk"])
    expect(carol.get_by_role("main")).to_contain_text("no longer, assigned to you")
    carol.close()

    rita = visit("rita", links["risk"])
    expect(rita.get_by_role("region", name="Details")).to_contain_text(re.compile(r"11500\.10.*The van.*carol", re.S))
    look_at_both_widths(rita, SEEN / "sign-off.png")
    field(rita, "Decision").select_option("approve")
    button(rita, "Answer").click()
    expect(rita.get_by_text("Answered by rita.")).to_be_visible()
    rita.goto(links["compliance"])
    expect_refusal(rita)

    colin = visit("colin")  # He uses only the keyboard.
    tab_to(colin.get_by_role("link", name="Sign for compliance"), "Enter")
    tab_to(field(colin, "Decision"), "a")
    tab_to(button(colin, "Answer"), "Enter")

    payment = run.result(30)
    assert (str(payment.amount), payment.approved_by) == ("11500.10", ["carol", "rita", "colin"])


def test_a_claims_department_settles_a_claim(visit, browser, client, images, capsys):
    run = client.start(settle.options(id="C-1041"), CLAIMS[0])
    [form] = eventually(lambda: client.forms(run), "the assessment is open")

    lena = visit("lena", f"/#/forms/{form.id}")
    expect(button(lena, "Claim")).to_have_count(0)
    answer(lena, "Assign", {"Person": "ada"})
    expect(lena.get_by_text("This form is assigned to ada")).to_be_visible()

    ada = visit("ada", f"/#/forms/{form.id}", locale="de-DE")
    expect(ada.get_by_role("img", name="floor.png")).to_have_js_property("naturalWidth", 320)
    field(ada, "Granted").first.fill("1.500,5")
    fill(ada, {"Reason": "A photo of the wall, please."})
    expect(ada.locator("tfoot")).to_contain_text(re.compile("4186,90.*3867,40"))
    look_at_both_widths(ada, SEEN / "claim.png")
    ada.set_viewport_size({"width": 1366, "height": 900})
    expect(button(ada, "Propose payment")).to_be_in_viewport(ratio=1)
    take(ada, images / "form.png")
    button(ada, "Ask for documents").click()
    expect(ada.get_by_role("region", name="Answer").locator("td.changed")).to_have_text(re.compile("1820,00.*1500,5"))

    [link] = eventually(lambda: re.findall(r"http\S+/guest/#\w+", capsys.readouterr().out), "the claimant's mail")
    drawing = {"name": "plan.svg", "mimeType": "image/png", "buffer": b"<svg onload='alert(1)'/>"}
    picture = {"name": "wall.png", "mimeType": "image/png", "buffer": photo("wall.png", 20).content}
    with browser.new_context() as context:
        claimant = context.new_page()
        claimant.goto(link)
        field(claimant, "Files").set_input_files([picture, drawing])
        expect(button(claimant, "Remove plan.svg")).to_be_visible()
        button(claimant, "Send").click()
        expect(claimant.get_by_role("heading", name="Thank you")).to_be_visible()

    ada.goto("/#/forms/groups")
    ada.get_by_role("link", name="Assess P-1041").click()
    expect(ada.get_by_role("img", name="wall.png")).to_be_visible()
    expect(ada.get_by_role("link", name="plan.svg")).to_be_visible()
    expect(ada.get_by_role("img", name="plan.svg")).to_have_count(0)
    fill(ada, {"Comment": "The floor was already worn."})
    button(ada, "Propose payment").click()

    approvers = [visit(user, "/#/forms/groups") for user in ("paul", "petra")]
    for page in approvers:
        page.get_by_role("link", name="Approve 3867.40").click()
        expect(page.get_by_role("region", name="Details")).to_contain_text("ada: The floor was already worn.")
        fill(page, {"Remark": "Checked."})
    look_at_both_widths(approvers[0], SEEN / "vote.png")
    button(approvers[0], "Approve").click()
    expect(approvers[1].get_by_role("region", name="Votes")).to_contain_text("Approve 1, Refuse 0")
    expect(approvers[1]).to_have_url(approvers[0].url)
    expect(field(approvers[1], "Remark")).to_have_value("Checked.")
    button(approvers[1], "Approve").click()
    assert run.result(30).approved_by == ["paul", "petra"]

    susi = visit("susi", "/#/find/okafor/settle")
    susi.get_by_role("link", name="C-1041").click()
    happened = susi.get_by_role("region", name="What has happened")
    expect(happened).to_contain_text(re.compile("Being assessed.*wall.png.*already worn.*petra.*Checked.*Paid", re.S))
    expect(susi.get_by_role("region", name="Inputs")).to_contain_text(re.compile("Ada Okafor.*masked", re.S))
    expect(susi.get_by_role("img", name="floor.png")).to_be_visible()
    look_at_both_widths(susi, images / "case.png")
    susi.goto("/#/workflows/settle/times")
    expect(susi.get_by_role("region", name="Time by stage")).to_contain_text("Waiting for documents")
    susi.goto("/#/workflows/settle")
    susi.get_by_role("combobox", name="Stage").select_option("Being assessed")
    expect(susi.get_by_text("No run matches.")).to_be_visible()


def tab_to(target, key):
    expect(target).to_be_visible()
    for _ in range(30):
        target.page.keyboard.press("Tab")
        if target.evaluate("each => each === document.activeElement"):
            return target.page.keyboard.press(key)
    pytest.fail(f"the keyboard does not reach {target}")


def test_a_supervisor_moves_the_forms_of_an_absent_person_with_their_drafts(visit, client):
    link = new_review(client, "Dana Novak")
    carol = visit("carol", link)
    for action in ("Claim", "Release", "Claim"):
        button(carol, action).click()
    fill(carol, {"Months": "17", "Reasoning": ""})
    button(carol, "Save").click()
    expect(carol.get_by_text("The draft is saved.")).to_be_visible()

    hanna = visit("hanna")
    answer(hanna, "Move forms", {"From": "carol", "To person": "hanna"})
    hanna.get_by_role("link", name="Mine 1").click()
    hanna.get_by_role("link", name="Dana Novak").click()
    expect(field(hanna, "Months")).to_have_value("17")
    expect(field(hanna, "Reasoning")).to_have_value("")
    expect(carol.get_by_text("This form is assigned to hanna.")).to_be_visible()
    expect(carol.get_by_role("main").get_by_role("button", disabled=False)).to_have_text(["Add"])


def test_a_person_without_a_role_is_told_so(visit):
    expect(visit("ian").get_by_role("main")).to_contain_text(re.compile("ian has no permissions.*interns"))


def test_a_login_lasts_as_long_as_the_providers_session_and_a_logout_ends_that(visit, client, provider):
    provider.set_token_lifetime(3)
    page = visit("chris", new_review(client, "Emil Roth"))
    typed = {"Amount": "7,5", "Comment": "Half a thou"}
    fill(page, typed)
    for _ in range(2):
        assert page.wait_for_event("response", lambda response: response.url.endswith("/login")).ok
    # The node refuses the token, first during an outage of the provider.
    page.route("**/AssignUserTaskRun", lambda route: route.fulfill(status=401), times=2)
    page.route("**/login", lambda route: route.fulfill(status=503))
    button(page, "Claim").click()
    expect(page.get_by_role("alert")).to_contain_text("the identity provider is unavailable")
    page.unroute("**/login")
    button(page, "Claim").click()
    expect(button(page, "Release")).to_be_visible()

    provider.end_sessions("chris")
    expect(page.get_by_role("alert")).to_contain_text("Your login has expired")
    provider.set_token_lifetime(300)
    log_in(page, "chris")
    for label, text in typed.items():
        expect(field(page, label)).to_have_value(text)
    field(page, "Amount").fill("7500")
    button(page, "Save").click()
    expect(page.get_by_text("The draft is saved.")).to_be_visible()

    other_tab = page.context.new_page()
    other_tab.goto(page.url)
    button(other_tab, "Log in").click()
    button(other_tab, "Log out").click()
    for tab in (other_tab, page):
        expect(tab.get_by_role("heading", level=1)).to_have_text("Authentication required")
    eventually(lambda: provider.sessions("chris") == [], "the session has ended")
    log_in(page, "chris")
    expect(field(page, "Comment")).to_have_value("")
