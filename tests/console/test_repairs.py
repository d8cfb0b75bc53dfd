"""An operator decides about held runs, repairs runs, and migrates them to fixed code."""

import re

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient, sleep, task
from tests.console import subscriptions
from tests.console.browsing import answer, begin, look, refusal, step, take
from tests.console.clusters import working
from tests.console.subscriptions import CARD, calls, declined, locked
from tests.durations import DAY
from tests.polling import eventually
from tests.workflows.switches.periods import chain, once

pytestmark = pytest.mark.slow

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("repairs"), 1, subscriptions.WORKFLOWS, subscriptions.TASKS) as cluster:
        yield cluster
    declined.clear()  # Other modules have the same tasks.


def deploy(cluster, workflow):
    with SyncClient(cluster.addresses) as client:
        client.deploy(workflow)


def subscribe(page, customer, *, is_held=False):
    if is_held:
        declined.add(customer)
    inputs = {"customer": {"str": customer}, "price": {"str": "9.50"}, "card": {"str": CARD}}
    page.goto(f"/#/runs/{begin(page, 'subscribe', **inputs)}")
    expect(step(page, "task charge, held" if is_held else "event renewed, running")).to_be_visible()


def region(page, name):
    return page.get_by_role("region", name=name, exact=True)


def ask(page, action):
    page.get_by_role("button", name=action, exact=True).first.click()
    return page.get_by_role("dialog")


def confirm(dialog):
    dialog.locator("[type=submit]").click()
    expect(dialog).to_have_count(0)


def job(page):
    return region(page, "Bulk jobs").get_by_role("status").first


def test_a_held_run_says_until_when_and_is_retried(page, images):
    subscribe(page, "Ada", is_held=True)
    expect(page.get_by_role("heading", level=1)).to_contain_text("held")
    expect(region(page, "Why it is held")).to_contain_text(re.compile(r"the bank .* held until .+ \(in 3 days\)"))
    assert "Deploy the fixed code first" in refusal(page, "Migrate")
    look(page, "held")
    take(page, images / "held-run.png")
    page.goto("/#/runs")
    expect(page.locator(".runs .status")).to_have_text(["held"])
    page.goto("/#/workflows/subscribe")
    expect(step(page, "task charge, 1 held")).to_be_visible()
    page.get_by_role("link", name="Ada").click()
    declined.clear()
    answer(page, "Rescue", {})
    expect(step(page, "event renewed, running")).to_be_visible()
    expect(region(page, "Timeline")).to_contain_text("Rescued")


def test_a_held_step_is_skipped(page):
    subscribe(page, "Grace", is_held=True)
    answer(page, "Skip the step", {})
    expect(step(page, "event renewed, running")).to_be_visible()
    expect(region(page, "Timeline")).to_contain_text("Skipped")


def test_a_held_run_is_let_fail_and_its_failed_compensation_is_retried(page):
    locked.add("Alan")
    subscribe(page, "Alan", is_held=True)
    answer(page, "Fail", {})
    expect(region(page, "Compensations")).to_contain_text("0 succeeded, 1 failed")
    expect(region(page, "Timeline")).to_contain_text("Failed by an operator")
    look(page, "failed-compensation")
    locked.clear()
    answer(page, "Rescue compensations", {})
    expect(region(page, "Compensations")).to_contain_text("1 succeeded, 0 failed")


def test_a_selected_step_shows_the_variables_as_they_were_and_what_it_changed(page, images):
    subscribe(page, "Barbara")
    step(page, "task open-account, completed").click()
    variables = page.get_by_role("table", name="Variables at this step")
    expect(variables.locator(".changed")).to_have_text(["accountnot set → 4007", "totalnot set → 114.00"])
    expect(variables).to_contain_text(re.compile("cardmasked.*months12"))
    assert CARD not in page.content()
    look(page, "variables")
    take(page, images / "step-variables.png")


def test_a_variable_is_set_and_a_value_of_another_type_is_refused(page):
    subscribe(page, "Edsger")
    dialog = ask(page, "Set a variable")
    for name, wrong, reason in (("months", "1.5", "not a whole number"), ("total", MARKUP, "Decimal")):
        dialog.get_by_label("Variable").select_option(name)
        dialog.get_by_label("New value").fill(wrong)
        dialog.locator("[type=submit]").click()
        expect(dialog.get_by_role("alert")).to_contain_text(reason)
    look(page, "set")
    dialog.get_by_label("New value").fill("35.00")
    confirm(dialog)
    expect(region(page, "Variables")).to_contain_text("total35.00")
    expect(region(page, "Timeline")).to_contain_text("Set total")


def test_a_misspelled_field_is_refused(page):
    page.goto(f"/#/runs/{begin(page, 'deliver', addresses={'jsonArr': '[]'})}")
    dialog = ask(page, "Set a variable")
    dialog.get_by_role("button", name="Edit as JSON").click()
    dialog.get_by_label("New value").fill('[{"city": "Rome", "zpi": "00100"}]')
    dialog.locator("[type=submit]").click()
    expect(dialog.get_by_role("alert")).to_contain_text('addresses[0] has no field "zpi". It has city, zip.')
    dialog.get_by_label("New value").fill('[{"city": "Rome", "zip": "00100"}]')
    confirm(dialog)
    expect(region(page, "Timeline")).to_contain_text("Set addresses")


def test_a_rewind_is_refused_until_it_may_compensate(page):
    subscribe(page, "Donald")
    step(page, "task open-account, completed").click()
    dialog = ask(page, "Rewind to this step")
    dialog.locator("[type=submit]").click()
    expect(dialog.get_by_role("alert")).to_contain_text("compensat")
    dialog.get_by_label("First run the compensations").check()
    confirm(dialog)
    once = ["open Donald", "charge Donald 114.00"]
    eventually(lambda: [each for each in calls if "Donald" in each] == [*once, "close Donald", *once], "the new calls")
    expect(region(page, "Timeline")).to_contain_text("Rewound")
    expect(region(page, "Timeline").get_by_role("listitem").filter(has_text="abandoned")).to_have_count(3)
    expect(page.locator("main .bad")).to_have_count(0)
    step(page, "event renewed, 2×, running").click()
    expect(region(page, "Step").locator(".status")).to_have_text(["running", "abandoned"])
    assert "%Rewound" not in page.content()
    page.set_viewport_size({"width": 1440, "height": 1500})
    look(page, "rewound")


def test_a_restart_is_a_row_of_the_timeline(page):
    page.goto(f"/#/runs/{begin(page, 'bill-monthly', customer={'str': 'John'}, month={'int': 1})}")
    expect(region(page, "Timeline")).to_contain_text("Restarted in version 0.0")
    expect(step(page, "event renewed, running")).to_be_visible()
    expect(step(page, "restart, completed")).to_be_visible()
    look(page, "restarted")


def test_a_workflows_runs_are_migrated_after_a_dry_run(page, cluster, images):
    prices = {"Ada": 9, "Alan": 12, "Grace": 15, "Ken": 19, "Linus": 40, "Tim": 60, "Guido": 250}
    for customer, price in prices.items():
        begin(page, "renew", customer={"str": customer}, price={"str": str(price)})
    page.goto("/#/workflows/renew")
    expect(step(page, "event renewed, 7 waiting")).to_be_visible()
    deploy(cluster, subscriptions.renew_with_discount)
    versions = region(page, "Live runs").get_by_role("listitem")
    expect(versions).to_have_text([re.compile("0 runs current"), "0.0 7 runs"])
    dialog = ask(page, "Migrate")
    expect(dialog.get_by_role("status")).to_have_text("6 of 7 runs can move.")
    lines = ("4moveunchanged", "2movetotal changes.*(Linus|Tim)", "1stay.*check.fraud.*Guido")
    expect(dialog.locator("tbody tr")).to_have_text([re.compile(each) for each in lines])
    look(page, "dry-run")
    take(page, images / "migration.png")
    confirm(dialog)
    expect(job(page)).to_have_text("Finished: 6 of 7 runs moved")
    expect(versions).to_have_text([re.compile("6 runs current"), "0.0 1 run"])
    look(page, "migrated")

    region(page, "Bulk jobs").get_by_role("link", name="Guido").click()
    dialog = ask(page, "Migrate")
    expect(dialog.locator("tbody")).to_contain_text("stays")
    expect(dialog.locator("[type=submit]")).to_be_disabled()
    dialog.get_by_label("Continue without the step").check()
    expect(dialog.locator("tbody")).to_contain_text("moves")
    look(page, "migrate-one")
    confirm(dialog)
    expect(region(page, "Timeline")).to_contain_text("Migrated to version")
    for name in ("task check-fraud", "task open-account, completed", "event renewed, running"):
        expect(step(page, name)).to_be_visible()


def test_an_incident_of_the_workflows_own_code_is_migrated(page, cluster):
    for customer in ("Niklaus", "Tony"):
        begin(page, "share", customer={"str": customer}, seats={"int": 0})
    page.goto("/#/incidents/share")
    expect(page.locator("tbody tr")).to_contain_text("2held")
    look(page, "held-incidents")
    page.get_by_role("link", name="ZeroDivisionError").click()
    confirm(ask(page, "Rescue"))
    expect(page.get_by_role("main")).to_contain_text("fails again with ZeroDivisionError")
    deploy(cluster, subscriptions.share_without_seats)
    page.reload()
    dialog = ask(page, "Migrate")
    expect(dialog.get_by_role("status")).to_have_text("2 of 2 runs can move.")
    confirm(dialog)
    expect(job(page)).to_have_text("Finished: 2 of 2 runs moved")
    eventually(lambda: {"charge Niklaus 120", "charge Tony 120"} <= set(calls), "the fixed code")


def test_all_runs_of_an_incident_get_a_value_are_rewound_and_are_let_fail(page):
    for customer in ("Frances", "Radia"):
        subscribe(page, customer, is_held=True)
    page.goto("/#/incidents/subscribe")
    page.locator("tbody tr", has_text="2held").get_by_role("link", name="ConnectionError").click()
    dialog = ask(page, "Set a variable")
    dialog.get_by_label("Variable").select_option("months")
    dialog.get_by_label("New value").fill("6")
    confirm(dialog)
    expect(job(page)).to_have_text("Finished: 2 of 2 runs changed")
    look(page, "held-incident")
    dialog = ask(page, "Rewind")
    dialog.get_by_label(re.compile("^Step")).select_option("open-account")
    dialog.get_by_label("First run the compensations").check()
    confirm(dialog)
    expect(job(page)).to_have_text("Finished: 2 of 2 runs rewound")
    eventually(lambda: calls.count("open Frances") == calls.count("open Radia") == 2, "the new calls")
    page.reload()
    expect(page.locator("tbody tr")).to_have_count(2)
    answer(page, "Fail", {})
    expect(job(page)).to_have_text("Finished: 2 of 2 runs failed")


def test_a_rescue_after_cleanup_asks_for_its_consent(page):
    declined.add("Zoe")
    page.goto(f"/#/runs/{begin(page, 'settle', customer={'str': 'Zoe'})}")
    dialog = ask(page, "Rescue")
    expect(dialog.locator("[type=submit]")).to_be_disabled()
    declined.discard("Zoe")
    dialog.get_by_label("cleanup:close-account").check()
    confirm(dialog)
    expect(step(page, "event renewed, running")).to_be_visible()


def test_live_runs_switch_from_now_on_and_back_after_a_rollback(page, cluster):
    with SyncClient(cluster.addresses) as client:
        client.deploy(subscriptions.membership)
        for customer in ("Joan", "Mary"):
            client.start(subscriptions.membership.options(id=customer.lower()), customer)
        page.goto("/#/workflows/membership")
        expect(step(page, "event renewed, 2 waiting")).to_be_visible()
        client.deploy(subscriptions.membership_in_arrears)
        dialog = ask(page, "Migrate from now on")
        expect(dialog.get_by_role("status")).to_have_text("0.0 2 runs cannot switch")
        expect(dialog.locator("[type=submit]")).to_be_disabled()
        dialog.get_by_label("Leave out the step charge").check()
        expect(dialog.get_by_role("status")).to_have_text("0.0 2 runs will switch")
        expect(dialog.get_by_role("row")).to_have_text(["keptpaid_total", "recomputedprice", "newrenewals = 0"])
        look(page, "from-now-on")
        confirm(dialog)
        versions = region(page, "Live runs").get_by_role("listitem")
        expect(versions).to_have_text(["0.1 0 runs current", "0.0 2 runs yet to switch to 0.1"])
        look(page, "yet-to-switch")

        page.goto("/#/runs/joan")
        expect(region(page, "Pending switch")).to_contain_text("will switch to version 0.1")
        look(page, "pending-switch")
        client.send(subscriptions.renewed, "Joan", "")
        expect(region(page, "Timeline")).to_contain_text("Switched to version 0.1")
        carried = region(page, "Switches").get_by_role("row")
        expect(carried).to_have_text(["paid_totalkept10", "pricerecomputed12", "renewalsnew0"])
        expect(region(page, "Pending switch")).to_have_count(0)
        page.set_viewport_size({"width": 1440, "height": 1500})
        look(page, "switched")

        client.rollback(subscriptions.membership)
        page.goto("/#/workflows/membership")
        expect(versions).to_have_text(["0.2 0 runs current", "0.1 1 run", "0.0 1 run"])
        dialog = ask(page, "Migrate from now on")
        dialog.get_by_label("Take the step charge twice").check()
        confirm(dialog)
        expect(versions.nth(1)).to_have_text("0.1 1 run yet to switch to 0.2")


def test_a_run_whose_own_code_is_unchanged_needs_no_switch(page, cluster):
    with SyncClient(cluster.addresses) as client:
        client.deploy(old := once(once(only_sleeps(1), "rest"), "holiday"))
        client.start(old)
        client.deploy(once(once(only_sleeps(2), "rest"), "holiday"), from_now_on=True)
    for name, prospect in (("holiday", "will need no switch"), ("rest", "will finish without a switch")):
        page.goto(f"/#/workflows/{name}")
        expect(region(page, "Live runs")).to_contain_text(f"0.0 1 run {prospect}")
    expect(ask(page, "Migrate from now on").get_by_role("status")).to_have_text(f"0.0 1 run {prospect}")


def test_one_version_that_would_repeat_a_step_keeps_all_from_switching(page, cluster):
    with SyncClient(cluster.addresses) as client:
        for body in (only_sleeps(1), reminds_late):
            client.deploy(chain(body))
            client.start(chain(body))
        client.deploy(chain(reminds_early), force=True)
    page.goto("/#/workflows/billing")
    dialog = ask(page, "Migrate from now on")
    expect(dialog.get_by_role("status")).to_have_text(["0.1 1 run cannot switch", "0.0 1 run will switch"])
    expect(dialog.locator("[type=submit]")).to_be_disabled()
    dialog.get_by_label("Take the step remind twice").check()
    confirm(dialog)


@task
def remind() -> None:
    pass


def only_sleeps(days):
    def body():
        sleep(days * DAY)

    return body


def reminds_late():
    sleep(DAY)
    remind()


def reminds_early():
    remind()
    sleep(DAY)


def test_a_caller_without_the_permission_to_repair_sees_that_reason(page):
    """It comes last, because the caller cannot get its permissions back."""
    subscribe(page, "Margaret", is_held=True)
    for id, actions in (("admin", ["ALL_ACTIONS"]), ("anonymous", ["READ", "RUN"])):
        acls = {"acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowedActions": actions}]}
        principal = {"id": id, "globalAcls": acls, "overwrite": True}
        assert page.request.post("/littlehorse.LittleHorse/PutPrincipal", data=principal).ok
    page.reload()
    for action in ("Fail", "Set a variable", "Rewind to this step"):
        assert "anonymous lacks the permission REPAIR" in refusal(page, action)
    page.get_by_role("button", name="Fail", exact=True).press("Enter")
    look(page, "denied")
