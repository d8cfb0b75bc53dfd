"""A task's Python signature as JSON, which each revision of its TaskDef stores."""

import hashlib
import json
from dataclasses import asdict, dataclass, is_dataclass, replace
from typing import Any, Self

from konik.sdk.language.tasks import Task
from konik.sdk.registration.descriptions import Describer, DetailedDescriber
from konik.sdk.values.type_json import classes_json, field_json, parse_classes, parse_field, parse_type, type_json
from konik.sdk.values.type_tree import Classes, Field, Type, type_text


@dataclass(frozen=True)
class Signature:
    """The types of a task's parameters and result, and the classes that they contain."""

    parameters: list[Field]
    result: Type
    classes: Classes
    is_forced: bool = False
    """It was deployed although it is incompatible. Later signatures are not compared with those before it.

    Earlier releases read only this field. The server reads `TaskDefRevision.is_forced`.
    """
    detailed: Signature | None = None
    """The same signature by a `DetailedDescriber`. None if release 0.2.0 has stored it."""

    @classmethod
    def of(cls, task: Task[Any]) -> Self:
        detailed = cls.by(task, DetailedDescriber(with_subclasses=False))
        return cls.parse(replace(cls.by(task, Describer()), detailed=detailed).text())

    @classmethod
    def by(cls, task: Task[Any], describer: Describer) -> Self:
        is_detailed = isinstance(describer, DetailedDescriber)
        parameters = [
            Field(
                each.name,
                describer.annotation(each.annotation),
                each.has_default,
                is_optional=True if is_detailed and each.is_filled_by_worker else None,
            )
            for each in task.parameters
            if not each.is_context
        ]
        return cls(parameters, describer.annotation(task.returns), describer.classes)

    @classmethod
    def parse(cls, text: str) -> Self:
        return cls._from_json(json.loads(text))

    @classmethod
    def _from_json(cls, parts: dict[str, Any]) -> Self:
        detailed = cls._from_json(parts["detailed"]) if parts.get("detailed") else None
        parameters, result = list(map(parse_field, parts["parameters"])), parse_type(parts["result"])
        return cls(parameters, result, parse_classes(parts["classes"]), parts["is_forced"], detailed)

    def _types_json(self) -> dict[str, Any]:
        parameters = list(map(field_json, self.parameters))
        return {"parameters": parameters, "result": type_json(self.result), "classes": classes_json(self.classes)}

    def _json(self) -> dict[str, Any]:
        return self._types_json() | {"is_forced": self.is_forced, "detailed": self.detailed and self.detailed._json()}

    def text(self) -> str:
        return json.dumps(self._json(), separators=(",", ":"), default=_literal_json)

    @property
    def fingerprint(self) -> str:
        """It leaves out the details, so that unchanged code finds the revision that release 0.2.0 gave it."""
        return digest(json.dumps(list(self._types_json().values())).encode())

    @property
    def detailed_fingerprint(self) -> str:
        """For a signature whose `fingerprint` is taken by one with other details."""
        return digest(self.fingerprint.encode(), (self.detailed or self).fingerprint.encode())

    def source(self, name: str) -> list[str]:
        """The signature and its classes as lines of Python."""
        parameters = ", ".join(map(_field_text, self.parameters))
        lines = [f"def {name.replace('-', '_')}({parameters}) -> {type_text(self.result)}"]
        for id, record in self.classes.items():
            lines += [f"class {id}:", *(f"    {_field_text(field)}" for field in record.fields)]
        return lines


def comparable(old: Signature, new: Signature) -> tuple[Signature, Signature]:
    """Returns both signatures with as much detail as both have."""
    return (old.detailed, new.detailed) if old.detailed and new.detailed else (old, new)


def digest(*parts: bytes) -> str:
    return hashlib.sha256(b"".join(hashlib.sha256(part).digest() for part in parts)).hexdigest()[:32]


def _literal_json(value: Any) -> object:
    """Writes a Literal's value that JSON cannot represent. The fingerprints depend on this form."""
    return asdict(value) if is_dataclass(value) and not isinstance(value, type) else repr(value)


def _field_text(field: Field) -> str:
    return f"{field.name}: {type_text(field.type)}{' = ...' if field.has_default else ''}"
