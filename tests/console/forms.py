"""What the browser tests of forms have in common."""

import re

from playwright.sync_api import expect

from tests.console.browsing import serious, take
from tests.console.documents import SEEN

DESKTOP, PHONE = {"width": 1440, "height": 1080}, {"width": 390, "height": 1800}


def field(within, label):
    return within.get_by_label(label, exact=True)


def button(within, name):
    return within.get_by_role("button", name=name, exact=True)


def fill(within, texts):
    for label, text in texts.items():
        field(within, label).fill(text)


def expect_error(control, text):
    expect(control).to_have_attribute("aria-invalid", "true")
    expect(control).to_have_accessible_description(re.compile(re.escape(text)))


def look_at_both_widths(page, picture):
    """Checks a phone in the dark theme and a desktop in the light one. The phone's picture stays in `build/`."""
    for size, scheme, path in ((PHONE, "dark", SEEN / f"{picture.stem}.phone.png"), (DESKTOP, "light", picture)):
        page.set_viewport_size(size)
        page.emulate_media(color_scheme=scheme)
        assert not (violations := serious(page)), violations
        assert page.evaluate("scrollTo(0, 0), document.documentElement.scrollWidth") <= size["width"]
        take(page, path)
