"""Converts the types in a version's programs to descriptions, for the versions and tasks that have stored none."""

from collections.abc import Mapping
from typing import Any, Final

from konik.sdk.registration.descriptions import UNKNOWN, UTF8_BYTES, Classes, Member, Members, Record
from konik.sdk.registration.overlaps import ARRAYS
from konik.sdk.values.codec.shape import Dialect, TypeJson

_OWN_DIALECTS: Final = {"pydantic": Dialect.PYDANTIC, "msgspec": Dialect.MSGSPEC}


class ProgramTypes:
    """Describes the types of one module, and collects their classes."""

    def __init__(self, module: Mapping[str, Any]) -> None:
        self.classes: Classes = {}
        self._table: Mapping[str, Any] = module.get("classes", {})
        self._ids: dict[str, str] = {}

    def describe(self, type: TypeJson, dialect: Dialect = Dialect.VARIABLE) -> TypeJson:
        match type:
            case "bytes" if dialect is Dialect.PYDANTIC:
                return UTF8_BYTES
            case str():
                return type
            case ["record", id, *options]:
                return ["record", self._record(id, options[0] if options else {}, dialect)]
            case ["enum", id]:
                return self._enum(self._table[id], dialect)
            case ["literal", ["enum", id], documents]:
                return self._enum(self._table[id], dialect, only=list(map(str, documents)))
            case ["literal", _, documents]:
                return ["choice", f"Literal[{', '.join(map(repr, documents))}]", documents]
            case ["typeddict", fields, required]:
                return [
                    "typeddict",
                    {key: self.describe(each, dialect.inner) for key, each in fields.items()},
                    required,
                ]
            case ["checked", inner, checks]:
                return ["checked", self.describe(inner, dialect), checks]
            case ["recursive", _, inner]:
                return self.describe(inner, dialect)
            case ["union", *members]:
                return ["union", *(self.describe(each, dialect) for each in members)]
            case [kind, *parts] if kind in (*ARRAYS, "tuple", "dict", "counter"):
                return [kind, *(self.describe(each, dialect.inner) for each in parts)]
            case _:
                return UNKNOWN

    def _enum(self, entry: Mapping[str, Any], dialect: Dialect, only: list[str] | None = None) -> TypeJson:
        members = {name: value for name, value in entry["members"].items() if only is None or str(value) in only}
        is_raw = dialect.is_library or (dialect is Dialect.JSON and entry["mixin"] is not None)
        is_textual = all(isinstance(each, str) for each in members.values())
        details = Members(
            names={name: str(value) for name, value in members.items()},
            is_plain=is_textual or (entry["mixin"] == "int" and is_raw and not entry["flag"]),
            is_textual=is_textual,
            is_flag=entry["flag"] and only is None,
            has_hook=entry.get("missing_hook", False) and only is None,
        )
        return ["choice", entry["name"], [each if is_raw else str(each) for each in members.values()], details]

    def _record(self, class_id: str, options: Mapping[str, Any], outer: Dialect) -> str:
        entry = self._table[class_id]
        dialect = _OWN_DIALECTS.get(entry["library"], Dialect.JSON if outer.is_native else outer)
        dialect = Dialect.STRUCT if outer.is_native and "struct" in entry else dialect
        if (key := repr((class_id, options, dialect))) not in self._ids:
            id = self._ids[key] = class_id if class_id not in self.classes else f"{class_id}{len(self._ids)}"
            form = "array" if entry["library"] == "namedtuple" else "root" if entry.get("root") else "object"
            record = Record(form=entry.get("struct", form), tag=entry.get("tag", {}), fields=[], name=entry["name"])
            self.classes[id] = record
            for field in entry["fields"]:
                described = self.describe(options.get("fields", {}).get(field["name"], field["type"]), dialect)
                name, has_default = field.get("key", field["name"]), "default" in field or "factory" in field
                record["fields"].append(
                    Member(name=name, type=described, has_default=has_default, attribute=field["name"])
                )
            subclasses = options.get("subclasses", {})
            record["subclasses"] = {tag: self._record(each, {}, outer) for tag, each in subclasses.items()}
        return self._ids[key]
