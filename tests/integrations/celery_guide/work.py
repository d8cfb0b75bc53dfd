"""What the tasks of both systems do. A URL says how its call behaves, and each attempt is noted in a file."""

import json
import os
import time
from pathlib import Path

prepared_in = []
"""The processes that have run their start-up hook."""


def notes(folder: Path) -> list[dict]:
    return [json.loads(line) for line in (folder / "notes").read_text().split("\n")[:-1]]


def note(url: str) -> int:
    """Returns how often the URL was noted before."""
    earlier = sum(each["url"] == url for each in notes(Path()))
    entry = {"url": url, "pid": os.getpid(), "time": time.time(), "is_prepared": os.getpid() in prepared_in}
    with open("notes", "a") as file:
        file.write(json.dumps(entry) + "\n")
    return earlier


def fetch(url):
    earlier = note(url)
    if "held" in url:
        try:
            while not Path(url).exists():
                time.sleep(0.05)
        finally:
            note(f"{url} has ended")
    if "broken" in url:
        raise ValueError(url)
    if "down" in url or ("flaky" in url and not earlier):
        raise ConnectionError(url)
    if "crash" in url and not earlier:
        os._exit(1)
    return url.upper()


def index(pages, name):
    note(name)
    return pages
