"""Fills one field of a request at a time, with content that the engine parses."""

import json
from copy import deepcopy
from typing import NamedTuple

from google.protobuf.message import Message

from konik.statemachine.limits import admission
from tests.limits.contract import descend, is_map, limit_names, message_type, sized_fields


def repeated(start, unit, end=""):
    return lambda size: start + unit * ((size - len(start) - len(end)) // len(unit.encode())) + end


def numbered(start, unit, end=""):
    """`unit` has a placeholder for a number, so that no two are equal."""

    def content(size):
        count = (size - len(start) - len(end)) // len(unit % 0)
        return start + "".join(unit % number for number in range(count)) + end

    return content


def _expression(size):
    return json.dumps(["encode", ["list", *[0] * (size // 3 - 12)], "any"])


_PATHS = {"steps": repeated("$", ".a"), "scans": repeated("$", "..*"), "filter": repeated("$[?(@", "||@", ")]")}

CONTENTS = {
    "cron_expression": {
        "ranges": repeated("", "0-59,", "0 * * * *"),
        "steps": numbered("0 0 * * ", "7/%07d,", "1"),
        "fields": repeated("", "10 "),
    },
    "json_arr": {
        "integers": repeated("[", "0,", "0]"),
        "floats": repeated("[", "1e9,", "0]"),
        "objects": repeated("[", "{},", "0]"),
        "nested": repeated("[", "[" * 90 + "]" * 90 + ",", "0]"),
        "escapes": repeated('["', "<\\ud83d\\ude00", '"]'),
        "digits": repeated("[", "9", "]"),
    },
    "json": {
        "floats": repeated('{"order":[', "1e9,", "0]}"),
        "nested": repeated('{"order":[', "[" * 90 + "]" * 90 + ",", "0]}"),
        "members": numbered("{", '"%06d":0,', '"a":0}'),
    },
    "json_obj": {"members": numbered("{", '"%06d":0,', '"a":0}')},
    "tags": {
        "positions": numbered("[", '[1%06d,"a",0],', '[0,"a",0]]'),
        "stacked": repeated("[", '[0,"a",0],', '[0,"a",0]]'),
        "detail": repeated('[[0,"key",[true,[', "[],", "0]]]]"),
    },
    "str": {"placeholders": repeated("", "{0}"), "digits": repeated("", "9", "x")},
    "json_path": _PATHS,
    "lhs_json_path": _PATHS,
    "jsonpath": _PATHS,
    "field_path": _PATHS,
    "program": {"statements": repeated("[", '["assign",["var","n"],1],', '["do",0]]'), "expression": _expression},
    "module": {
        "variables": numbered('{"variables":{', '"v%06d":"any",', '"result":"any","n":"any","order":"any"}}'),
        "functions": numbered(
            '{"functions":{', '"f%06d":{"parameters":[],"body":[]},', '"f":{"parameters":[],"body":[]}}}'
        ),
    },
}
"""What a string is filled with, by the name of its field. All other strings get letters."""

CYCLES = {
    "WfRunId.id": ("parent_wf_run_id",),
    "VariableValue.str": ("array", "items"),
    "VariableAssignment.variable_name": ("size_of", "operand"),
}
"""For a field of each recursive message, the fields that lead to the same message again."""

_LETTERS = {"letters": repeated("", "a")}


class Case(NamedTuple):
    method: str
    example: Message
    path: tuple
    """The fields that lead to the filled one, each with the key or index to follow. None follows the first."""
    limit_name: str
    content_name: str

    def __str__(self):
        path = ".".join(field.name for field, _ in self.path) + "[]" * self.limit_name.endswith("[]")
        return f"{self.method}:{path}:{self.content_name}"

    @property
    def size_max(self):
        if self.content_name == "depth":
            return admission.DEPTH_MAX
        totals = admission.TOTALS.get(self.example.DESCRIPTOR.name, admission.Totals())
        return min(admission.FIELDS[self.limit_name].most, totals.bytes_max - 1_000)

    def request(self, size):
        request = message = deepcopy(self.example)
        for field, place in self.path[:-1]:
            message = descend(message, [field]) if place is None else getattr(message, field.name)[place]
        field = self.path[-1][0]
        content = getattr(message, field.name)
        if self.content_name == "depth":
            depth = sum(1 + bool(is_map(parent)) for parent, _ in self.path[:-1])
            _nest(message, CYCLES[self.limit_name], size - depth)
            return request
        if self.content_name == "items":
            _fill_items(field, content, size)
            return request
        text = CONTENTS.get(field.name, _LETTERS)[self.content_name](size)
        if is_map(field):
            descend(message, [field])
            _rename(request, min(content), text)
        elif field.is_repeated:
            content[:1] = [text]
        elif field.type == field.TYPE_BYTES:
            setattr(message, field.name, text.encode())
        elif content and self.content_name == "letters":
            _rename(request, content, text)
        else:
            setattr(message, field.name, text)
        return request


def cases(examples):
    """Yields a case for each field that an example has, and for every other field of each method."""
    paths, covered, first = {}, set(), {}
    for method, example in examples:
        first.setdefault(method, example)
        for path in _paths(example):
            paths.setdefault((method, *(field for field, _ in path)), (method, example, path))
            covered.add((method, path[-1][0]))
    for method, example in first.items():
        for fields in sized_fields(example.DESCRIPTOR).values():
            if (method, fields[-1]) not in covered:
                paths[method, *fields] = method, example, tuple((field, None) for field in fields)
    for method, example, path in paths.values():
        field = path[-1][0]
        for name in limit_names(field):
            is_list = field.is_repeated and not name.endswith("[]")
            for content in ["items"] if is_list else CONTENTS.get(field.name, _LETTERS):
                yield Case(method, example, path, name, content)
            if name in CYCLES:
                yield Case(method, example, path, name, "depth")


def _paths(message):
    for field, content in message.ListFields():
        if limit_names(field):
            yield ((field, None),)
        if message_type(field):
            places = sorted(content) if is_map(field) else range(len(content)) if field.is_repeated else [None]
            for place in places:
                yield from (((field, place), *rest) for rest in _paths(content if place is None else content[place]))


def _fill_items(field, content, count):
    """Repeats the last item. Items that have a name or a key get distinct ones."""
    if is_map(field):
        item = deepcopy(content[max(content, default="a")])
        for number in range(len(content), count):
            content[f"k{number}"].CopyFrom(item)
    elif field.message_type:
        item = content[-1] if content else content.add()
        for number in range(len(content), count):
            content.append(item)
            named = getattr(content[-1], "var_def", content[-1])
            if hasattr(named, "name"):
                named.name = f"k{number}"
            elif field.full_name == "konik.v1.Map.entries":
                named.key.int = number
    else:
        numbers = range(len(content) + 10, count + 10)
        content.extend([f"k{number}" for number in numbers] if field.type == field.TYPE_STRING else numbers)


def _nest(message, cycle, depth):
    innermost = deepcopy(message)
    for name in cycle * (depth // len(cycle)):
        message = descend(message, [message.DESCRIPTOR.fields_by_name[name]])
    message.CopyFrom(innermost)


def _rename(message, old, new):
    """Replaces a name everywhere, so that the references to it stay valid."""
    for field, content in message.ListFields():
        if is_map(field) and old in content:
            content[new].CopyFrom(content[old])
            del content[old]
        if message_type(field):
            for inner in content.values() if is_map(field) else content if field.is_repeated else [content]:
                _rename(inner, old, new)
        elif content == old:
            setattr(message, field.name, new)
