"""What the browser tests have in common."""

import re
from collections.abc import Callable
from pathlib import Path

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Locator, Page, expect

from tests.console.documents import ARE_WRITTEN, ROOT, SEEN
from tests.polling import eventually

NAVIGATION_HEIGHT = 570
SERIOUS = ("serious", "critical")
PATHS = (
    "runs",
    "incidents",
    "queues",
    "workers",
    "limits",
    "workflows",
    "workflows/buy",
    "forms",
    "events",
    "schedules",
    "access",
    "cluster",
)


def take(page: Page, picture: Path) -> None:
    """Takes a screenshot, as it would be on any machine, if screenshots are wanted."""
    if not ARE_WRITTEN:
        return
    walk = "for (const walk = document.createTreeWalker(document.body, 4); walk.nextNode(); )"
    page.evaluate(
        f"root => {{ {walk} walk.currentNode.data = walk.currentNode.data.replaceAll(root, '/shop'); }}", str(ROOT)
    )
    page.evaluate("document.fonts.ready")
    page.mouse.move(0, 0)
    content, window = page.locator("main").bounding_box(), page.viewport_size
    assert content and window
    height = min(window["height"], max(NAVIGATION_HEIGHT, content["y"] + content["height"]))
    page.screenshot(path=picture, clip={"x": 0, "y": 0, "width": window["width"], "height": height})


def open_run(page: Page, workflow: str, state: str) -> None:
    """The newest run of the workflow in that state."""
    page.goto("/#/runs")
    row = page.get_by_role("row").filter(has_text=workflow).filter(has_text=state).first
    row.get_by_role("link").first.click()
    expect(page.get_by_role("heading", level=1)).to_contain_text(state)


def answer(page: Page, action: str, texts: dict[str, str]) -> None:
    """Does what a button asks for, with these texts in its dialog."""
    page.get_by_role("button", name=action, exact=True).first.click()
    dialog = page.get_by_role("dialog")
    for label, text in texts.items():
        dialog.get_by_label(re.compile(f"^{label}")).fill(text)
    dialog.get_by_role("button", name=action, exact=True).click()
    expect(dialog).to_have_count(0)


def refusal(within: Page | Locator, action: str) -> str:
    """Returns the reason why an action is not possible, as its dialog gives it."""
    button = within.get_by_role("button", name=action, exact=True).first
    expect(button).to_be_disabled()
    button.press("Enter")
    dialog = within.get_by_role("dialog")
    expect(dialog.get_by_role("alert")).to_contain_text("This is not possible.")
    expect(dialog.get_by_role("button", name=action, exact=True)).to_be_disabled()
    reason = dialog.get_by_role("alert").inner_text()
    dialog.get_by_role("button", name="Close").click()
    return reason


def rows(page: Page) -> list[str]:
    """The rows of the page's tables, each by its first link or else its first cell with a text."""
    name = "row => row.querySelector('a')?.hash ?? [...row.cells].map(cell => cell.innerText).find(Boolean)"
    return list(page.locator("main tbody tr").evaluate_all(f"rows => rows.map({name})"))


def _view(page: Page) -> tuple[list[str], list[object], list[str]]:
    controls = page.locator("main :is(input, select):not(table *):visible")
    filters = controls.evaluate_all("all => all.map(input => input.type === 'checkbox' ? input.checked : input.value)")
    return rows(page), filters, page.locator("nav.pages").all_inner_texts()


def assert_address_keeps_list(page: Page) -> None:
    """Checks that rows, filters and page are the same after Back, a reload and in a new tab.

    Wait for the expected rows first.
    """
    shown = _view(page)
    assert shown[0], "an empty list would also equal one that is still loading"

    def check(tab: Page) -> None:
        eventually(lambda: _view(tab) == shown, f"the list shows {shown}", why_not=lambda: str(_view(tab)))

    page.evaluate("location.hash = '#/forms/else~'")  # A reviewer has no other pages than those of forms.
    expect(page.get_by_text("There is no such page.")).to_be_visible()
    page.go_back()
    check(page)
    page.reload()
    check(page)
    with page.context.new_page() as tab:
        for name in ("token", "visitor"):
            if login := page.evaluate("name => sessionStorage.getItem(name)", name):
                tab.add_init_script(f"sessionStorage.{name} = {login!r}")
        tab.goto(page.url)
        check(tab)


def assert_unchanged_dialog_changes_nothing(within: Page | Locator, action: str, read: Callable[[], object]) -> None:
    """Opens a dialog and confirms it, if it allows that. `read` returns the object as the cluster has it."""
    before = read()
    within.get_by_role("button", name=action, exact=True).first.click()
    dialog = (within if isinstance(within, Page) else within.page).get_by_role("dialog")
    confirmation = dialog.get_by_role("button", name=action, exact=True)
    if confirmation.is_enabled():
        confirmation.click()
    else:
        dialog.press("Escape")
    expect(dialog).to_have_count(0)
    assert read() == before


def step(page: Page, name: str) -> Locator:
    """A box in the picture, by the name and status that precede its visible text for a screen reader."""
    label = page.locator(".unseen").and_(page.get_by_text(name, exact=True))
    return page.get_by_role("region", name="Graph").get_by_role("button").filter(has=label)


def begin(page: Page, workflow: str, run_id: str | None = None, /, **variables: object) -> str:
    """Starts a run as any program can, and returns its id."""
    request = {"wfSpecName": workflow, "id": run_id, "variables": variables}
    answer = page.request.post("/littlehorse.LittleHorse/RunWf", data=request)
    assert answer.ok, answer.text()
    return str(answer.json()["id"]["id"])


def look(page: Page, name: str) -> None:
    """Checks that everybody can use the page in both themes, which differ only in their colours."""
    SEEN.mkdir(parents=True, exist_ok=True)
    for scheme, options in (("dark", {"runOnly": ["color-contrast", "link-in-text-block"]}), ("light", {})):
        page.emulate_media(color_scheme=scheme)
        assert serious(page, **options) == []
        take(page, SEEN / f"{name}.{scheme}.png")


def serious(page: Page, **options: object) -> list[str]:
    """What keeps some people from using the page, as axe finds it."""
    # Axe.run would send the script each time, and fetch the results of the rules that pass.
    if not page.evaluate("'axe' in window"):
        page.evaluate(Axe().axe_script)
    violations = "async options => (await axe.run({...options, resultTypes: ['violations']})).violations"
    found = page.evaluate(violations, options)
    return [f"{each['id']}: {each['nodes'][0]['html']}" for each in found if each["impact"] in SERIOUS]
