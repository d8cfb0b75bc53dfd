"""Writes an answered form as a line of an export. The cluster does it, so every client exports the same bytes."""

import json
import re
from typing import Final

from konik.api.pb.forms_pb2 import AnsweredForm, ListAnswersRequest
from konik.api.programs.tree import Json
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds

_TIMES: Final = ("answered", "created")
_COLUMNS: Final = "answered,user,caller,workflow,run,name,title,notes,shown,initial,values,group,created,id"

CSV_HEADER: Final = f"\ufeff{_COLUMNS}\r\n"
"""Without the byte order mark, Excel does not read UTF-8."""

_CONTROL: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""Characters that control a terminal or reorder text, and those that UTF-8 lacks."""

_WORD_VALUE: Final = re.compile(
    r"(true|false)\s*|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-/., ]*\d[\W\d]*", re.IGNORECASE
)
"""What a spreadsheet converts although it begins with a letter."""

_ID_START: Final = re.compile(r"\d[-\d]*[a-z]+[-\d]+[a-z]", re.IGNORECASE)
"""A word with two groups of letters. A number or a date has at most one: its exponent, or its month in any language."""

_INNER_FORMULA: Final = re.compile(r'(?<=[;\t\n])(?=[ "]*[-+=@])')
"""A spreadsheet that expects semicolons or tabs overlooks the quotes, and begins a cell after each of these."""

_CELL_UNITS_MAX: Final = 32_000
"""In UTF-16. Excel continues a cell of more than 32,767 units in the next row."""


def formatted(form: AnsweredForm, wanted: ListAnswersRequest.Format) -> AnsweredForm:
    if wanted == ListAnswersRequest.FIELDS:
        return form
    row = _row(form)
    if wanted == ListAnswersRequest.CSV:
        line = ",".join(row[name] if name in _TIMES else cell(row[name]) for name in _COLUMNS.split(",")) + "\r\n"
    else:
        line = _escaped(json.dumps(row, ensure_ascii=False)) + "\n"
    return AnsweredForm(answered_time=form.answered_time, line=line)


def _row(form: AnsweredForm) -> dict[str, Json]:
    run = keys.wf_run_text(form.id.wf_run_id)
    return {
        "answered": form.answered_time.ToJsonString(),
        "user": form.user_id or None,
        "caller": form.caller or None,
        "workflow": form.wf_spec_name,
        "run": run,
        "name": form.name,
        "title": form.title,
        "notes": form.notes,
        **json.loads(form.json),
        "group": form.user_group or None,
        "created": form.scheduled_time.ToJsonString(),
        "id": f"{run}~{form.id.user_task_guid}~{milliseconds(form.scheduled_time)}",
    }


def cell(value: Json) -> str:
    """Returns a quoted CSV cell that a spreadsheet takes for text, and never for a formula, a number or a date."""
    if value is None or value == "":
        return ""
    text = value.replace("\r\n", "\n") if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    text = _INNER_FORMULA.sub("'", _escaped(text[: _CELL_UNITS_MAX + 1]))
    if not (text[0].isalpha() or text[0] in "{[" or _ID_START.match(text)) or _WORD_VALUE.fullmatch(text):
        text = f"'{text}"
    if len(units := text.encode("utf-16-le")) > 2 * _CELL_UNITS_MAX:
        text = units[: 2 * _CELL_UNITS_MAX].decode("utf-16-le", "ignore") + "… (cut: export JSON lines for all of it)"
    return '"' + text.replace('"', '""') + '"'


def _escaped(text: str) -> str:
    return _CONTROL.sub(lambda found: f"\\u{ord(found[0]):04x}", text)
