"""Rewrites the schemas of an OpenAPI document, so that generated clients are right with their default options.

Generators for Java and Go take the first member of an `anyOf` that accepts a value. They choose by a tag only if there
is a discriminator (Java), or if the tag has a pattern (Go).
"""

import re
from collections.abc import Iterable
from typing import Final

from konik.api.programs.components import Components, schemas_in
from konik.api.programs.json_schema import Schema

_EXTENSIONS: Final = {
    "formatMinimum": "x-format-minimum",
    "formatMaximum": "x-format-maximum",
    "formatExclusiveMinimum": "x-format-exclusive-minimum",
    "formatExclusiveMaximum": "x-format-exclusive-maximum",
}
"""The keywords that OpenAPI's dialect lacks."""


def add_hints(roots: Iterable[Schema], components: Components) -> None:
    """Changes the schemas in place."""
    every = {id(each): each for root in roots for each in schemas_in(root)}.values()
    for schema in every:
        for keyword in [each for each in _EXTENSIONS if each in schema]:
            schema[_EXTENSIONS[keyword]] = schema.pop(keyword)
        if isinstance(schema.get("const"), str):
            schema.update(type="string", enum=[schema.pop("const")])
            _mark_as_tag(schema)
    for schema in every:
        if "anyOf" in schema:
            _order_union(schema, components)


def _order_union(union: Schema, components: Components) -> None:
    members = [each for each in _flattened(union["anyOf"]) if each != {"type": "null"}]
    records = [components.target(each) for each in members]
    if len(records) < 2 or not all("properties" in each for each in records):
        return
    nothing = [each for each in _flattened(union.pop("anyOf")) if each not in members][:1]
    if (key := _common_tag(records)) is None:
        # A record with more required keys accepts fewer values, and a subclass comes before its base.
        union["anyOf"] = sorted(members, key=lambda each: -len(components.target(each)["required"])) + nothing
        return
    mapping: dict[str, str] = {}
    for member, record in zip(members, records, strict=True):
        _mark_as_tag(tag := record["properties"][key])
        mapping |= dict.fromkeys(tag["enum"], member["$ref"])
        record["required"] = list(dict.fromkeys([key, *record["required"]]))
    union.update(oneOf=members + nothing, discriminator={"propertyName": key, "mapping": mapping})


def _flattened(members: list[Schema]) -> list[Schema]:
    return [inner for each in members for inner in (_flattened(each["anyOf"]) if set(each) == {"anyOf"} else [each])]


def _common_tag(records: list[Schema]) -> str | None:
    """Returns a key whose strings are listed in every record, and differ between all of them."""
    for key in records[0]["properties"]:
        fields = [each["properties"].get(key, {}) for each in records]
        if all(each.get("type") == "string" and "enum" in each for each in fields):
            values = [value for each in fields for value in each["enum"]]
            if len(set(values)) == len(values):
                return str(key)
    return None


def _mark_as_tag(field: Schema) -> None:
    """A tag's default spares a Java caller from setting it. It cannot change, unlike that of another field."""
    values = field["enum"]
    if all(re.fullmatch(r"[-\w.]+", each, re.ASCII) for each in values):  # Go has no escapes in a struct's tags.
        field["pattern"] = f"^({'|'.join(values)})$"
    if len(values) == 1:
        field["default"] = values[0]
