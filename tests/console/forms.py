"""What the browser tests of forms have in common."""

import re
import subprocess
import sys

import pytest
from playwright.sync_api import expect

from konik.bench.cluster import DEV_PORT_OFFSETS
from tests.console.browsing import serious, take
from tests.console.documents import SEEN
from tests.polling import eventually
from tests.ports import free_ports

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


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    (port,), log = free_ports(1, DEV_PORT_OFFSETS), tmp_path_factory.mktemp("dev") / "log"
    command = [sys.executable, "-m", "konik.sdk.cli", "dev", "--port", str(port)]
    with log.open("w") as output, subprocess.Popen(command, stdout=output) as process:
        try:
            eventually(lambda: "ready" in log.read_text(), "konik dev is ready", 120, log.read_text)
            yield port
        finally:
            process.terminate()


def opened(page, client, workflow, *arguments):
    run = client.start(workflow, *arguments)
    page.goto(f"/#/forms/{client.forms(run)[0].id}")
    field(page, "I am").fill("ada")
    return run
