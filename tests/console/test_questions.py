"""The questions that people bring to the console are answered in at most three actions."""

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.console.browsing import begin


class Hand:
    """Does what a person does, and counts it."""

    def __init__(self, page: Page) -> None:
        self.page, self.actions = page, 0

    def open(self, *links: str) -> None:
        for link in links:
            self.actions += 1
            self.page.get_by_role("link", name=link, exact=True).first.click()

    def choose(self, label: str, option: str) -> None:
        self.actions += 1
        self.page.get_by_label(label).select_option(option)

    def write(self, label: str, text: str) -> None:
        self.actions += 1
        self.page.get_by_label(label).fill(text)
        self.page.get_by_label(label).press("Enter")


def why_did_it_fail(hand: Hand) -> Locator:
    hand.choose("Workflow", "bill")
    hand.write("Where", "number=7")
    rows = hand.page.get_by_role("row")
    expect(rows).to_have_count(2)
    hand.actions += 1
    rows.last.get_by_role("link").click()
    return hand.page.get_by_role("region", name="Why it failed").get_by_text("ConnectionError").first


def what_waits_for_me(hand: Hand) -> Locator:
    hand.open("Forms")
    return hand.page.get_by_role("link", name="approval").first


def which_step_is_slow(hand: Hand) -> Locator:
    hand.open("Workflows", "buy")
    return hand.page.get_by_role("region", name="Tasks").get_by_text("charge")


def what_has_changed(hand: Hand) -> Locator:
    hand.open("Workflows", "report")
    hand.choose("Compare with", "0.0")
    return hand.page.get_by_text("task.retries: 1 → 7")


def is_the_cluster_healthy(hand: Hand) -> Locator:
    hand.open("Cluster")
    return hand.page.get_by_text("The cluster has no problems.")


QUESTIONS = (why_did_it_fail, what_waits_for_me, which_step_is_slow, what_has_changed, is_the_cluster_healthy)


@pytest.mark.slow
def test_each_question_is_answered_in_a_few_actions(page: Page) -> None:
    begin(page, "refund", customer={"str": "Ada"}, account={"str": "1"})
    page.goto("/#/forms")
    page.get_by_label("I am").fill("grace")
    for ask in QUESTIONS:
        page.goto("/#/runs")
        expect(page.get_by_role("table")).to_be_visible()
        expect(ask(hand := Hand(page))).to_be_visible()
        assert hand.actions <= 3, ask.__name__
