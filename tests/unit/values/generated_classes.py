"""Generates pydantic and msgspec classes from a seed, with right and wrong JSON for them.

    case = load(seed, tmp_path, WORKFLOWS)      # The module has the class `Subject`, and then the source `WORKFLOWS`.
    for sample in case.samples:
        sample.text, sample.is_accepted, sample.value

The verdicts and the values come from the libraries. The generator only aims at a mix of them.
"""

import importlib.util
import json
import random
import sys
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any

import msgspec

SAMPLES = 12

_HEADER = """\
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any, Literal
from uuid import UUID

import msgspec
from pydantic import (
    AfterValidator, AliasChoices, AliasPath, Base64Bytes, BaseModel, BeforeValidator, ConfigDict, Field, HttpUrl,
    PlainSerializer, computed_field, field_serializer, field_validator, model_serializer, model_validator,
)


class Size(Enum):
    SMALL = "s"
    LARGE = "l"
"""


@dataclass(frozen=True)
class _Type:
    annotation: str
    default: str
    right: list[Any]
    """It includes the spellings that only pydantic's lax mode takes."""
    wrong: list[Any]
    constraints: list[str] = field(default_factory=list)
    changes: list[str] = field(default_factory=list)
    """Expressions of the validated `value`. Most give another result the second time."""
    refusals: list[str] = field(default_factory=list)
    """Conditions on the validated `value`."""
    conversions: list[str] = field(default_factory=list)
    """Expressions of the raw `value`, which may raise any exception."""
    serializers: list[str] = field(default_factory=list)


_INT = _Type(
    "int",
    "3",
    [1, 7, 12, 40, "5", 6.0],
    ["many", 1.5, None, [1]],
    constraints=["gt=1", "le=12", "multiple_of=2"],
    changes=["value + 1", "abs(value)"],
    refusals=["value == 7", "value == 8"],
    conversions=["int(value) * 2"],
    serializers=["str(value)", "value * 100", "None"],
)
_STR = _Type(
    "str",
    "'de'",
    ["de89", " DE12 ", "fr", "é😀", "a/b"],
    [5, None, {"a": 1}],
    constraints=["min_length=3", "max_length=4", "pattern='^[a-z]'"],
    changes=["value.upper()", "'#' + value"],
    refusals=["value.startswith('fr')", "value.startswith('#')"],
    conversions=["value.strip()", "value + '!'"],
    serializers=["value[:1] + '***'", "len(value)"],
)
_COMMON = [
    _INT,
    _INT,
    _STR,
    _STR,
    _Type("float", "0.5", [1.5, 2, 19.99, "2.5"], ["x", None], ["ge=2", "lt=10"], changes=["value / 2"]),
    _Type("bool", "False", [True, False, "yes", 1], ["maybe", 2], changes=["not value"]),
    _Type(
        "Decimal",
        "Decimal('1.10')",
        ["19.99", 19.99, 5, "0.10"],
        ["ten", True],
        changes=["value * 2"],
        refusals=["value == 5"],
        conversions=["Decimal(str(value)) / 100"],
        serializers=["int(value * 100)", "float(value)"],
    ),
    _Type(
        "datetime",
        "datetime.fromisoformat('2030-01-01T00:00:00Z')",
        ["2030-05-01T12:00:00Z", "2030-05-01T12:00:00.5+02:00", "2030-05-01T12:00:00", 1900000000],
        ["noon", None],
        changes=["value + timedelta(hours=1)"],
        conversions=["datetime.fromisoformat(value)"],
        serializers=["value.strftime('%d.%m.%Y')"],
    ),
    _Type("date", "date(2030, 1, 1)", ["2030-02-03", 86400], ["2030-13-01", 5], serializers=["value.year"]),
    _Type("timedelta", "timedelta(0)", ["PT90S", "P1D", 90], ["soon"], serializers=["value.days"]),
    _Type("UUID", "UUID(int=1)", ["12345678-1234-5678-1234-567812345678", "1" * 32], ["1234", 1]),
    _Type("Size", "Size.SMALL", ["s", "l"], ["xl", 1], serializers=["value.name"]),
    _Type("Literal['a', 'b']", "'a'", ["a", "b"], ["c", None]),
    _Type("int | None", "None", [None, 4, "4"], ["x"], serializers=["value or 0"]),
    _Type("int | str", "0", [1, "1", "one"], [None, [1]]),
    _Type(
        "list[int]",
        "[]",
        [[], [3, 1], [1, "2"]],
        [[None], 1],
        constraints=["min_length=1"],
        changes=["[*value, 0]", "sorted(value)"],
        conversions=["value[::-1]"],
        serializers=["','.join(map(str, value))"],
    ),
    _Type("dict[str, Any]", "{}", [{}, {"id": "x", "n": [1.5, None]}], [[], "x"]),
]
_OF_PYDANTIC = [
    _Type("HttpUrl", "HttpUrl('https://a.example')", ["https://b.example/x"], ["nowhere"], serializers=["value.host"]),
    _Type("Base64Bytes", "b'a'", ["aGk=", "/w=="], [1]),
    _Type("Annotated[Decimal, Field(multiple_of=0.01)]", "Decimal(1)", ["19.99", 19.99], ["0.001"]),
    _Type("Annotated[int, AfterValidator(lambda value: value * 2)]", "1", [1, "2"], ["x"]),
    _Type("Annotated[str, BeforeValidator(lambda value: value['text'])]", "''", [{"text": "a"}], ["a", {}]),
    _Type("Annotated[Decimal, PlainSerializer(lambda value: int(value))]", "Decimal(1)", ["2.5"], ["x"]),
]
_NAMES = ["id", "amount", "note", "due_at", "count"]


@dataclass
class _Field:
    name: str
    type: _Type | _Class
    paths: list[tuple[str, ...]]
    """The places at which a sender may put it."""
    has_default: bool = False
    is_list: bool = False


@dataclass
class _Class:
    name: str
    fields: list[_Field] = field(default_factory=list)
    wrapper: str = ""
    """A key around the fields, which a `before` validator removes."""


@dataclass(frozen=True)
class Sample:
    text: str
    is_accepted: bool
    value: Any
    """What the library has built, or None."""


@dataclass(frozen=True)
class Case:
    source: str
    module: ModuleType
    kind: type
    """The module's class `Subject`."""
    samples: list[Sample]


def generate(seed: int) -> tuple[str, list[str]]:
    """Returns the source of a module with the class `Subject`, and JSON texts. One seed in three gives a struct."""
    generator = _Generator(seed)
    subject = generator.struct("Subject", 0) if seed % 3 == 2 else generator.model("Subject", 0)
    documents = (generator.document(subject, is_spoilt=index % 3 == 2) for index in range(SAMPLES))
    return "\n\n".join([_HEADER, *generator.sources]), [json.dumps(document) for document in documents]


def load(seed: int, directory: Path, further_source: str = "") -> Case:
    """Writes the module `generated_SEED` into the directory, and imports it."""
    source, texts = generate(seed)
    source = f"{source}\n\n{further_source}"
    path = directory / f"generated_{seed}.py"
    path.write_text(source)
    spec = importlib.util.spec_from_file_location(path.stem, path)
    module = importlib.util.module_from_spec(spec)
    sys.modules[path.stem] = module
    spec.loader.exec_module(module)
    return Case(source, module, module.Subject, [judged(module.Subject, text) for text in texts])


def judged(kind: type, text: str) -> Sample:
    """Returns the library's verdict. Any exception of a validator is a refusal."""
    try:
        is_struct = issubclass(kind, msgspec.Struct)
        value = msgspec.json.decode(text, type=kind) if is_struct else kind.model_validate_json(text)
    except Exception:
        return Sample(text, False, None)
    return Sample(text, True, value)


class _Generator:
    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        self._has_code = self._random.random() < 0.8
        """Without code of their own, the cluster can judge the classes."""
        self.sources: list[str] = []

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _codes(self, probability: float) -> bool:
        return self._has_code and self._chance(probability)

    def _fields(self, owner: _Class, depth: int, types: list[_Type], nested: Any) -> None:
        for name in self._random.sample(_NAMES, self._random.randint(1, 4)):
            if depth < 2 and self._chance(0.2):
                inner = nested(f"{owner.name}{name.title().replace('_', '')}", depth + 1)
                owner.fields.append(_Field(name, inner, [(name,)], is_list=self._chance(0.3)))
            else:
                owner.fields.append(_Field(name, self._random.choice(types), [(name,)], self._chance(0.35)))

    def model(self, name: str, depth: int) -> _Class:
        made = _Class(name)
        self._fields(made, depth, _COMMON + _OF_PYDANTIC if self._has_code else _COMMON, self.model)
        settings = [f"extra={self._random.choice(['ignore', 'ignore', 'allow', 'allow', 'forbid'])!r}"]
        settings += [setting for setting in ("populate_by_name=True", "strict=True") if self._chance(0.1)]
        lines = [f"class {name}(BaseModel):", f"    model_config = ConfigDict({', '.join(settings)})"]
        lines += [self._model_field(member, made) for member in made.fields]
        for member in made.fields:
            if isinstance(member.type, _Type):
                lines += self._field_hooks(member.name, member.type)
        self.sources.append("\n".join([*lines, *self._model_hooks(made)]) + "\n")
        return made

    def _model_field(self, member: _Field, owner: _Class) -> str:
        options = self._aliases(member, owner)
        if member.has_default:
            options.insert(0, f"default={member.type.default}")
        if isinstance(member.type, _Type) and member.type.constraints and self._chance(0.3):
            options.append(self._random.choice(member.type.constraints))
        return f"    {member.name}: {_annotation(member)} = Field({', '.join(options)})"

    def _aliases(self, member: _Field, owner: _Class) -> list[str]:
        name = member.name
        others = [other for other in owner.fields if isinstance(other.type, _Class) and not other.is_list]
        holder = next((other for other in others if other is not member), None)
        match self._random.randrange(14):
            case 0 | 1:
                member.paths = [(f"{name}X",)]
                return [f"alias='{name}X'"]
            case 2:
                member.paths = [(f"{name}_in",)]
                return [f"validation_alias='{name}_in'", f"serialization_alias='{name}_out'"]
            case 3:
                member.paths = [(f"{name}_a",), (f"{name}_b",)]
                return [f"validation_alias=AliasChoices('{name}_a', '{name}_b')"]
            case 4 | 5:
                member.paths = [("data", "object", name)]
            case 6 | 7 | 8 if holder is not None:
                member.paths = [(*holder.paths[0], name)]
            case _:
                return []
        return [f"validation_alias=AliasPath{member.paths[0]!r}"]

    def _field_hooks(self, name: str, of: _Type) -> list[str]:
        lines: list[str] = []
        choice = self._random.choice
        if of.conversions and self._codes(0.2):
            lines += _validator(name, "before", "value", [f"return {choice(of.conversions)}"])
        elif of.changes and self._codes(0.15):
            lines += _validator(name, "wrap", "value, handler", ["value = handler(value)", f"return {of.changes[0]}"])
        if of.changes and self._codes(0.3):
            refusal = [f"if {choice(of.refusals)}:", "    raise ValueError('not this one')"] if of.refusals else []
            lines += _validator(name, "after", "value", [*refusal, f"return {choice(['value', *of.changes])}"])
        if of.serializers and self._codes(0.3):
            lines += ["", f"    @field_serializer({name!r})", f"    def write_{name}(self, value):"]
            lines.append(f"        return {choice(of.serializers)}")
        return lines

    def _model_hooks(self, made: _Class) -> list[str]:
        lines: list[str] = []
        first = made.fields[0]
        if self._codes(0.2):
            made.wrapper = "payload"
            lines += ["", "    @model_validator(mode='before')", "    @classmethod", "    def unwrap(cls, data):"]
            lines.append("        return data['payload'] if isinstance(data, dict) else data")
        if isinstance(first.type, _Type) and first.type.changes and self._codes(0.2):
            lines += ["", "    @model_validator(mode='after')", "    def adjust(self):"]
            lines += [f"        value = self.{first.name}", f"        self.{first.name} = {first.type.changes[0]}"]
            lines.append("        return self")
        if self._codes(0.1):
            lines += ["", "    @computed_field", "    @property", "    def label(self) -> str:", "        return 'x'"]
        if made.name != "Subject" and self._codes(0.1):  # A workflow cannot look inside such a class.
            lines += ["", "    @model_serializer", "    def summary(self):", "        return {'summary': 'hidden'}"]
        return lines

    def struct(self, name: str, depth: int) -> _Class:
        made = _Class(name)
        self._fields(made, depth, _COMMON, self.struct)
        options = [option for option in ("forbid_unknown_fields=True", "omit_defaults=True") if self._chance(0.3)]
        if self._chance(0.3):
            options.append("rename='upper'")
            for member in made.fields:
                member.paths = [(member.name.upper(),)]
        lines = [f"class {name}({', '.join(['msgspec.Struct', 'kw_only=True', *options])}):"]
        checks: list[str] = []
        for member in made.fields:
            annotation = _annotation(member)
            if isinstance(of := member.type, _Type):
                # msgspec checks no default, but every later reader does.
                if of.constraints and not member.has_default and self._chance(0.3):
                    annotation = f"Annotated[{annotation}, msgspec.Meta({self._random.choice(of.constraints)})]"
                elif of.changes and self._codes(0.3):
                    checks += [f"value = self.{member.name}", f"self.{member.name} = {of.changes[0]}"]
                elif of.refusals and self._codes(0.5):
                    checks += [f"value = self.{member.name}", f"if {of.refusals[0]}:", "    raise ValueError('no')"]
            lines.append(f"    {member.name}: {annotation}" + (f" = {of.default}" if member.has_default else ""))
        if checks:
            lines += ["", "    def __post_init__(self):", *(f"        {line}" for line in checks)]
        self.sources.append("\n".join(lines) + "\n")
        return made

    def document(self, of: _Class, *, is_spoilt: bool) -> dict[str, Any]:
        """A spoilt document has one field that is wrong, or missing."""
        document: dict[str, Any] = {}
        spoilt = self._random.choice(of.fields) if is_spoilt else None
        for member in sorted(of.fields, key=lambda member: len(member.paths[0])):
            if (member.has_default or member is spoilt) and self._chance(0.4):
                continue
            for path in self._random.sample(member.paths, self._random.randint(1, len(member.paths))):
                _put(document, path, self._item(member, is_spoilt=member is spoilt))
            if (member.name,) not in member.paths and self._chance(0.25):  # As an event has an `id` of its own.
                document.setdefault(member.name, self._item(member, is_spoilt=False))
        if self._chance(0.3):
            document["unknown"] = self._random.choice([1, "text", {"deep": [None]}])
        return {of.wrapper: document} if of.wrapper else document

    def _item(self, member: _Field, *, is_spoilt: bool) -> Any:
        if isinstance(member.type, _Type):
            return self._random.choice(member.type.wrong if is_spoilt else member.type.right)
        if member.is_list:
            return [self.document(member.type, is_spoilt=is_spoilt) for _ in range(self._random.randint(0, 2))]
        return self.document(member.type, is_spoilt=is_spoilt)


def _annotation(member: _Field) -> str:
    if isinstance(member.type, _Type):
        return member.type.annotation
    return f"list[{member.type.name}]" if member.is_list else member.type.name


def _validator(name: str, mode: str, parameters: str, body: list[str]) -> list[str]:
    head = [f"@field_validator({name!r}, mode={mode!r})", "@classmethod", f"def {mode}_{name}(cls, {parameters}):"]
    return ["", *(f"    {line}" for line in head), *(f"        {line}" for line in body)]


def _put(document: dict[str, Any], path: tuple[str, ...], item: Any) -> None:
    """Keeps what is there already, because two fields can share a place."""
    for key in path[:-1]:
        document = document.setdefault(key, {})
        if not isinstance(document, dict):
            return
    document.setdefault(path[-1], json.loads(json.dumps(item)))
