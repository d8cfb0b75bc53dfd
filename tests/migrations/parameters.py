"""The values to which an edit sets each parameter of the language. A test compares them with the public signatures."""

import ast
import inspect
from typing import NamedTuple, get_args, is_typeddict

from konik import sdk


class Callee(NamedTuple):
    pattern: str
    """Matches a call in a generated workflow, up to its parenthesis."""
    values: dict[str, tuple[str | None, ...]]
    """The sources of each parameter's values. None removes the argument. `Editor` draws the parts in braces."""


_TIME, _KEYS, _TEXT, _NUMBER = ("{duration}", "{duration}", None), ("key", 'key + "2"'), ("{text}",), ("{number}",)
_STEP = {
    "retries": ("0", "1", "3"),
    "timeout": ("{duration}", "timedelta(hours=1)"),
    "backoff": ("{duration}", "timedelta(minutes=1)"),
    "backoff_factor": ("1", "3"),
    "max_delay": ("{duration}",),
    "jitter": ("0.5",),
    "non_retryable": ("[ConnectionError]", "[KeyError]"),
    "retry_on": ("[ConnectionError]", "[KeyError]"),
    "limit": ("crm", "gate", "[crm, gate]", None),
    "queue": ('"gpu"', '"cpu"', None),
}

CALLEES = {
    "task": Callee("@task", _STEP | {"name": ('"other"',), "description": ('"other"',), "concurrency": ("2",)}),
    "Task.options": Callee(
        r"\b(flaky|slow|compute)\.options",
        _STEP | {"retries": ("0", "3", "{number} % 3"), "limit": (*_STEP["limit"], "crm(key)", "gate(key)")},
    ),
    "workflow": Callee(
        "@workflow",
        {
            "name": ('"other"',),
            "deadline": ("3 * {duration}", None),
            "searchable": ("[]", '["count"]'),
            "retention": ("timedelta(days=30)", "timedelta(days=60)"),
            "keep_steps": ("500",),
            "hold_failures": _TIME,
            "debug_logs": ("True",),
        },
    ),
    "WorkflowFunction.options": Callee(r"child_\d+\.options", {"id": ('"chosen"', None), "version": ('"current"',)}),
    "Limit": Callee(
        "= Limit",
        {
            "name": ('"other"',),
            "concurrent": ("1", "3"),
            "rate": ("Rate(2, per={duration})", None),
            "lock": ("False", None),
        },
    ),
    "Limit.__call__": Callee(
        r"\b(crm|gate|lock|barrier)",
        {"key": (*_KEYS, None), "cost": ("2",), "priority": _NUMBER, "share": _TEXT, "weight": ("3",)},
    ),
    "Rate": Callee(r"\bRate", {"count": ("3", "9"), "per": ("{duration}",), "burst": ("2", "4"), "strict": ("True",)}),
    "Event": Callee(
        "= Event",
        {
            "name": ('"other"',),
            "content": ("str | int",),
            "queue": ("1", "9"),
            "expires": ("{duration}",),
            "before_run": ("False", "True"),
        },
    ),
    "Event.wait": Callee(r"\.wait", {"key": _KEYS, "timeout": _TIME}),
    "Event.collect": Callee(
        r"\.collect", {"key": _KEYS, "up_to": ("1", "3"), "quiet": _TIME, "within": _TIME, "timeout": _TIME}
    ),
    "Event.send": Callee(r"\.send", {"key": _KEYS, "content": _TEXT, "needs_receiver": ("True",)}),
    "Event.interrupt": Callee(r"\.interrupt", {"run": ('"other"',), "content": _TEXT, "needs_receiver": ("True",)}),
    "Request": Callee(
        "= Request",
        {"name": ('"other"',), "content": ("str | int",), "reply": ("int | None",), "by_starter": ("True",)},
    ),
    "WorkflowEvent": Callee("= WorkflowEvent", {"name": ('"other"',), "content": ("str | None",)}),
    "WorkflowEvent.throw": Callee(r"\.throw", {"content": _TEXT}),
    "Failure": Callee("raise Declined", {"content": _NUMBER}),
    "Var": Callee(r"\bVar", {"name": ('"other"',), "masked": ("True", "False")}),
    "ask": Callee(
        r"\bask(\.answer)?",
        {
            "form": ("Review",),
            "user": ('"bob"',),
            "group": ('"legal"',),
            "guest": ('"cy@example.com"',),
            "notes": (*_TEXT, None),
            "reminders": ("[reminder({duration}, note, {text})]", None),
            "deadline": _TIME,
            "title": (*_TEXT, None),
            "show": (*_TEXT, *_NUMBER, None),
            "initial": ('dict(text="draft")', None),
            "exclude": ('["ada"]', "[key]", None),
            "distinct": ('"signers"', "key", None),
            "notify": ("announce", "announce.options(retries=7)", None),
            "escalate": ('[reassign({duration}, group="heads")]', None),
            "due": _TIME,
            "comments": ("True",),
        },
    ),
    "stage": Callee("announce_stage", {"text": ('"other"', "key")}),
    "reassign": Callee(r"\breassign", {"after": ("{duration}",), "user": ('"bob"', '"ada"'), "group": ('"board"',)}),
    "reminder": Callee(
        r"\breminder", {"after": ("{duration}",), "task": ("fetch", "note.options(retries=7)"), "args": _TEXT}
    ),
    "sleep": Callee(r"\bsleep", {"until": ("{duration}", "began + {duration}")}),
    "wait_until": Callee("wait_until", {"condition": ("lambda: signals > 1", "lambda: signals > 0"), "timeout": _TIME}),
    "timeout": Callee("with timeout", {"limit": ("{duration}", "began + {duration}", "None")}),
    "first": Callee(r"\bfirst", {"options": ("lambda: slow(1)",)}),
    "interrupt": Callee("@interrupt", {"event": ("poked", "nudged"), "pauses": ("False", None)}),
    "undo": Callee(r"\bundo(?=\(slow)", {"task": ("compute",), "args": _NUMBER}),
    "spawn": Callee(r"\bspawn", {"workflow": ("idle",), "args": _KEYS}),
    "restart": Callee(r"\brestart", {"args": _KEYS}),
    "parallel": Callee("in parallel", {"items": ("range(2)", "range(4)"), "limit": ("1", "2", "3", None)}),
}


def names(callee):
    """Returns the parameters of a public name. `function` is what a decorator gets, and `args` includes `kwargs`."""
    owner, _, method = callee.partition(".")
    function = getattr(getattr(sdk, owner), method) if method else getattr(sdk, owner)
    found = []
    for name, each in inspect.signature(function).parameters.items():
        options = [option for it in get_args(each.annotation) if is_typeddict(it) for option in it.__annotations__]
        found += options or [name]
    return [name for name in found if name not in ("self", "function", "kwargs")]


def with_argument(rest, callee, name, value):
    """Sets one argument. `rest` is a line from the opening parenthesis of the call on."""
    end = next(index for index in range(1, len(rest) + 1) if rest.count("(", 0, index) == rest.count(")", 0, index))
    call = ast.parse(source := f"f{rest[:end]}", mode="eval").body
    given = {index: ast.get_source_segment(source, each) for index, each in enumerate(call.args)}
    given |= {each.arg: ast.get_source_segment(source, each) for each in call.keywords}
    position = names(callee).index(name)
    given |= {position: value} if position in given else {name: value and f"{name}={value}"}
    return f"({', '.join(filter(None, given.values()))}){rest[end:]}"
