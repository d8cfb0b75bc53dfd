"""A run's figures are of its whole history, every execution can be opened, and a failure marks its own line."""

import re
from collections.abc import Iterator
from datetime import datetime

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.console import ledgers
from tests.console.browsing import begin, look, step
from tests.console.clusters import working
from tests.polling import eventually
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

PIN = "pin-4711"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with working(tmp_path_factory.mktemp("cluster"), 1, ledgers.WORKFLOWS, ledgers.TASKS) as cluster:
        yield cluster


def finished(page: Page, workflow: str, **variables: object) -> str:
    """Opens a new run when it has finished, so that the page need not follow each step."""
    run_id = begin(page, workflow, **variables)
    eventually(
        lambda: page.request.post("/konik.v1.Runs/AwaitWfRun", data={"id": run_id}).ok, "the end of the run", 120
    )
    page.goto(f"/#/runs/{run_id}")
    return run_id


def slowest_round(page: Page, run_id: str, task: str) -> int:
    """It is `SLOW_ROUND`, unless a busy machine has stalled another one."""
    steps = page.request.post("/littlehorse.LittleHorse/ListNodeRuns", data={"wfRunId": {"id": run_id}}).json()[
        "results"
    ]
    times = [
        datetime.fromisoformat(node_run["endTime"]) - datetime.fromisoformat(node_run["arrivalTime"])
        for node_run in steps
        if f"-{task}-" in node_run["nodeName"]
    ]
    return times.index(max(times)) + 1


def inspector(page: Page) -> Locator:
    return page.get_by_role("region", name="Step", exact=True)


def red(page: Page) -> Locator:
    """The boxes of failed steps, without the frames around them."""
    return page.locator(".vertex.bad:not(.is-frame) > button")


def open_execution(page: Page, number: int) -> None:
    page.get_by_label("Execution number").fill(str(number))
    page.get_by_label("Execution number").press("Enter")


def test_every_round_of_a_long_loop_is_counted_timed_and_opened(page: Page) -> None:
    run_id = finished(page, "close-books")
    expect(step(page, "task post, 300×, completed")).to_be_attached()
    expect(step(page, "task balance, 300×, completed")).to_be_attached()
    expect(step(page, "task review, completed")).to_be_attached()
    expect(page.get_by_role("region", name="Log")).to_contain_text(re.compile(r"\d+ of 300 lines"))

    row = page.get_by_role("table", name="Time by step").get_by_role("row").filter(has_text="task balance")
    expect(row.get_by_role("cell").nth(1)).to_have_text("300")
    slowest = slowest_round(page, run_id, "balance")
    row.get_by_role("button", name=f"execution {slowest}").click()
    for _ in ("at first", "after a reload"):
        expect(inspector(page).get_by_role("heading", level=3)).to_have_text([f"Execution {slowest} of 300"])
        expect(inspector(page)).to_contain_text(f"entry{slowest}")
        page.reload()
    for number in (1, 25, 52, 300):
        open_execution(page, number)
        expect(inspector(page)).to_contain_text(re.compile(f"Execution {number} of 300.*entry{number}\\D"))
    page.get_by_role("button", name="Earlier").click()
    expect(inspector(page)).to_contain_text(re.compile("Execution 299 of 300.*entry299"))

    step(page, "task post, 300×, completed").click()
    page.get_by_role("button", name="Next of 1 failed").click()
    expect(inspector(page)).to_contain_text(f"Execution {ledgers.DECLINED_ROUND} of 300caught")
    page.get_by_role("region", name="Graph").get_by_role("button", name="log.warning").click()
    page.get_by_label("Record number").fill("60")
    page.get_by_label("Record number").press("Enter")
    expect(inspector(page)).to_contain_text("WARNING entry 60")


def test_the_executions_of_nested_loops_and_branches_are_counted_together(page: Page) -> None:
    finished(page, "close-branches")
    expect(step(page, "for each item, in parallel, 3×, completed")).to_be_attached()
    step(page, "task post, 12×, completed").click()
    open_execution(page, 7)
    expect(inspector(page)).to_contain_text(re.compile("Execution 7 of 12, item 2.*entry120"))
    look(page, "rounds")

    step(page, "for each item, in parallel, 3×, completed").click()
    expect(inspector(page).get_by_role("heading", level=3).first).to_have_text("Execution 2 of 3")
    page.get_by_role("button", name="Item 1, completed").click()
    page.reload()
    expect(page.get_by_role("button", name="Item 1, completed")).to_have_attribute("aria-pressed", "true")
    step(page, "task post, 12×, completed").click()
    expect(inspector(page)).to_contain_text(re.compile("Execution 6 of 12, item 1.*entry111"))


@pytest.mark.fuzz
def test_any_step_of_a_very_long_run_is_opened(page: Page) -> None:
    finished(page, "close-year")
    step(page, "publish posted, 8,000×, completed").click()
    open_execution(page, 4_321)
    expect(inspector(page)).to_contain_text(re.compile("Execution 4,321 of 8,000.*Content4320"))
    step(page, "publish posted, 6,000×, completed").click()
    open_execution(page, 100)
    expect(inspector(page)).to_contain_text(re.compile("Execution 100 of 6,000, item 100.*Content-99"))


def test_figures_say_that_steps_were_dropped(page: Page) -> None:
    run_id = begin(page, "close-forever")
    page.goto(f"/#/runs/{run_id}?execution=0.3")
    expect(step(page, "sleep 1 day, running")).to_be_attached()
    expect(page.get_by_text("21 earlier steps were dropped")).to_contain_text("times are of the kept steps")
    expect(page.get_by_text("The run does not have the execution in this address")).to_be_visible()
    step(page, "task post, ≥ 9×, completed").click()
    expect(inspector(page)).to_contain_text("Execution 9 of 9 counted")
    expect(page.get_by_role("heading", name="Time by step")).to_contain_text("Only a part of the history counts")


def test_only_the_failed_compensation_is_red(page: Page) -> None:
    finished(page, "refund-twice")
    expect(page.locator(".kind-undo.bad")).to_have_text(re.compile("undo refund, error.*second"))
    expect(step(page, "undo refund, completed")).to_contain_text("first")
    step(page, "undo refund, error").click()
    expect(inspector(page).locator(".failed")).to_contain_text('undo(refund, "second")')
    expect(inspector(page).locator("article")).to_have_text([re.compile("whichsecond")])
    place = inspector(page).locator("h2 .faint").inner_text()
    expect(page.get_by_role("region", name="Compensations")).to_contain_text(place)
    page.goto("/#/incidents")
    expect(page.locator("main")).to_contain_text(place)


def test_each_call_of_a_helper_has_its_own_compensation(page: Page) -> None:
    finished(page, "refund-by-helper")
    expect(step(page, "undo refund, completed")).to_have_count(2)
    step(page, "undo refund, error").click()
    expect(inspector(page).locator("article")).to_have_text([re.compile("whichsecond")])


@pytest.mark.parametrize(
    ("where", "line"),
    [
        ("statement", "share = 120 // n"),
        ("argument", "post(121 // n)"),
        ("helper", "return total // n"),
        ("result", "part = 123 // post(n)"),
        ("condition", "124 // n"),
        ("branch", "piece = 125 // item"),
        ("cleanup", "post(128 // n)"),
        ("compensated", "post(131 // n)"),
        ("return", "return 129 // n"),
    ],
)
def test_failed_code_marks_its_own_line(page: Page, where: str, line: str) -> None:
    finished(page, "divide", where={"str": where}, n={"int": 0})
    expect(red(page)).to_contain_text([line])
    expect(red(page)).to_have_count(1)
    expect(inspector(page).locator(".marked.bad")).to_have_text([re.compile(re.escape(line))])
    place = inspector(page).locator("h2 .faint").inner_text()
    expect(page.get_by_role("region", name="Why it failed")).to_contain_text(place)


def test_a_failed_line_that_is_not_drawn_is_marked_in_the_source(page: Page) -> None:
    finished(page, "divide", where={"str": "block"}, n={"int": 0})
    expect(inspector(page).locator(".marked.bad")).to_contain_text("130 // n")


def test_a_failure_in_a_child_marks_the_call_and_leads_to_the_childs_line(page: Page) -> None:
    finished(page, "divide", where={"str": "child"}, n={"int": 0})
    expect(red(page)).to_have_text([re.compile(r"divide_alone\(n\)")])
    page.get_by_role("region", name="Why it failed").get_by_role("link", name="divide-alone").click()
    expect(red(page)).to_have_text([re.compile("127 // n")])


def test_a_failure_in_a_handler_marks_the_handlers_line(page: Page) -> None:
    run_id = begin(page, "divide-in-handler")
    event = {"wfRunId": {"id": run_id}, "externalEventDefId": {"name": "divided"}, "content": {"int": 0}}
    assert page.request.post("/littlehorse.LittleHorse/PutExternalEvent", data=event).ok
    page.goto(f"/#/runs/{run_id}")
    expect(inspector(page).locator(".marked.bad")).to_contain_text("post(126 // n)")


def test_a_workflow_counts_failures_at_their_lines_and_keeps_its_selection(page: Page) -> None:
    for where in ("statement", "return"):
        finished(page, "divide", where={"str": where}, n={"int": 0})
    page.goto("/#/workflows/divide")
    graph = page.get_by_role("region", name="Graph")
    expect(graph.get_by_role("button", name=re.compile(r"\d+ failed.*return 129"))).to_be_attached()
    graph.get_by_role("button", name=re.compile(r"\d+ failed.*share = 120")).click()
    page.reload()
    expect(inspector(page).locator(".marked").last).to_contain_text("120 // n")

    page.get_by_role("link", name="Step times").click()
    page.get_by_role("region", name="Time by step").get_by_role("button").first.click()
    expect(inspector(page)).to_contain_text("The slowest runs")
    page.reload()
    expect(inspector(page)).to_contain_text("The slowest runs")


def test_a_childs_step_has_its_arguments_and_its_result(page: Page) -> None:
    finished(page, "onboard", pin={"str": PIN})
    step(page, "workflow open-account, completed").click()
    expect(inspector(page)).to_contain_text("number1234567890123456789pinmaskedResult1234567890123456790")
    step(page, "workflow issue-pin, completed").click()
    expect(inspector(page)).to_contain_text("pinmaskedResultmasked")
    assert PIN not in page.content()


def test_the_page_of_child_runs_survives_a_reload(page: Page) -> None:
    finished(page, "onboard-all")
    expect(step(page, "workflow divide-alone, 30×, completed")).to_be_attached()
    open_execution(page, 2)
    children = page.get_by_role("region", name="Child runs")
    children.get_by_role("button", name="Older").click()
    expect(children.get_by_role("link")).to_have_count(5)
    shown = children.get_by_role("link").all_inner_texts()
    page.reload()
    expect(children.get_by_role("link")).to_have_text(shown, use_inner_text=True)
    expect(inspector(page)).to_contain_text(re.compile("Execution 2 of 30.*n2Result63"))
