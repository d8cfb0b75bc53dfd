"""Reads edits.txt: edits of workflows with loops, and what the comparison must say about each."""

import json
import re
import textwrap
from pathlib import Path
from typing import NamedTuple

LIBRARY = """
import enum, logging, random
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated
from konik.sdk import *

DAY = timedelta(days=1)
Secret = Annotated[str, Var(masked=True)]
said, closed, changed = Event("said", str), Event("closed", str), Event("changed", int)
calls = []

@task
def charge(cents: int) -> int:
    calls.append(cents)
    return cents

@task
def bill(cents: int) -> int:
    return cents

@task
def tell(text: str) -> str:
    calls.append(text)
    return text

@task
def look() -> int:
    return 7
"""


class Edit(NamedTuple):
    text: str
    variables: str = ""
    """For each loop, separated by `|`: its variables and consents, or `stays`."""
    remarks: tuple[str, ...] = ()
    """A part of each obstacle and note."""
    inputs: str = "who: str"
    options: str = ""
    calls: list | None = None

    def source(self, is_new):
        top, _, body = textwrap.dedent(self.text).rpartition("---\n")
        own, other = "+-" if is_new else "-+"
        top, body = (re.sub(rf"(?m)^ *\{other} .*\n|^( *)\{own} ", r"\1", each) for each in (top, body))
        head = f"@workflow({self.options})\ndef flow({self.inputs}):\n"
        return re.sub(r"<<(.*?)\|(.*?)>>", rf"\{1 + is_new}", LIBRARY + top + head + textwrap.indent(body, "    "))


def read(path):
    for case in path.read_text().split("\n=== ")[1:]:
        name, _, text = case.partition("\n")
        fields = re.findall(r"(?m)^(\w+)> ?(.*)", text)
        given, remarks = dict(fields), tuple(value for key, value in fields if key == "says")
        body = re.sub(r"(?m)^\w+>.*\n", "", text)
        inputs, options = given.get("inputs", "who: str"), given.get("options", "")
        calls = json.loads(f"[{given['calls']}]") if "calls" in given else None
        yield name, Edit(body, given["loops"], remarks, inputs, options, calls)


EDITS = dict(read(Path(__file__).with_suffix(".txt")))
