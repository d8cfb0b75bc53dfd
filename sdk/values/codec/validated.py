"""The shapes of the classes that pydantic validates. They make sure that an instance arrives equal."""

import sys
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any, override

from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueAccessError, ValueConversionError
from konik.sdk.values.codec.classes import CLASS_KEY, FINAL_KEY, RecordShape, Slot
from konik.sdk.values.codec.delegated import declared_parts
from konik.sdk.values.codec.shape import IS_PROBING, Document, walk
from konik.sdk.values.codec.tags import KEEPS_CLASSES, untagged
from konik.sdk.values.codec.trust import MARKS_MODELS, TRUST, VALIDATES_DATA, Trust
from konik.sdk.values.late_constraints import EARLY_VALIDATORS
from konik.sdk.values.narrowing import is_plain_dict
from konik.sdk.values.records import is_record, notes_in, record_of


class ValidatedShape(RecordShape):
    """A pydantic dataclass, and the base of a model's shape.

    The sender reads its own document back. It marks the document as final if validation gives another value, or none.
    """

    @override
    def dump(self, value: Any) -> Document:
        if not KEEPS_CLASSES.get():
            return super().dump(value)
        document = self._dump_fields(value)
        if not self._may_arrive_changed or IS_PROBING.get() or not MARKS_MODELS.get():
            return document
        is_equal = self._arrives_equal(value, document, is_final=False)
        if is_equal or (is_equal is None and not self._has_validator):
            return document
        if self.form == "object" and not self.is_native and self._arrives_equal(value, document, is_final=True):
            return {**document, FINAL_KEY: True}
        if is_equal is None:  # The receiver reports the refusal.
            return document
        raise ValueConversionError(
            f"the validators or serializers of {self.name} would change the value again on arrival; use a dataclass, "
            "or a model that reads what it writes"
        )

    @override
    def write_undeclared(self, value: object) -> Document:
        document = super().write_undeclared(value)
        if value is None or isinstance(value, self.kind) or not (self._has_validator and VALIDATES_DATA.get()):
            return document
        return self.write(self.read(document, exact=False))

    @cached_property
    @override
    def _has_validator(self) -> bool:
        """pydantic also runs the model validators of a nested instance."""
        nested = (shape.kind for shape in walk(self, declared_parts) if is_record(shape.kind))
        return record_of(self.kind).validator is not None or any(map(_validates_instances, nested))

    @cached_property
    def _may_arrive_changed(self) -> bool:
        return self._has_validator

    def _arrives_equal(self, value: Any, document: Document, *, is_final: bool) -> bool | None:
        """Returns None if the receiver would refuse the value."""
        shape = self._in_json
        try:
            with setting(IS_PROBING, True):
                fields = shape.dump(value)
            needs_probe = self.is_native or self.holds_envelope
            sent = fields if needs_probe else document
            with setting(IS_PROBING, needs_probe), setting(TRUST, Trust.MARKED):
                received = shape.read({**sent, FINAL_KEY: True} if is_final else sent, exact=False)
            with setting(IS_PROBING, True):
                return shape.dump(received) == fields and self._has_same_rest(value, received)
        except Exception:  # A validator may raise anything.
            return None

    def _has_same_rest(self, sent: Any, received: Any) -> bool:
        """Compares what the documents of two instances do not show."""
        return True

    @override
    def read(self, document: Document, exact: bool) -> Any:
        is_unmarked = is_plain_dict(document) and CLASS_KEY not in document and FINAL_KEY not in document
        if is_unmarked and self._is_final_without_mark():
            return self._read_final(document, exact)
        return super().read(document, exact)

    def _is_final_without_mark(self) -> bool:
        """A probe has no marks."""
        trust = TRUST.get()
        return self._has_validator and (trust is Trust.ALL or (trust is Trust.NONE and IS_PROBING.get()))

    @override
    def _read_final(self, document: dict[str, Document], exact: bool) -> Any:
        """Validation runs only for a verdict, or for what the document lacks. It cannot change the given fields."""
        if exact and self.distance(document) != (0, 0):
            raise ValueConversionError(f"{self.name} is expected, and this dict has other fields")
        wants_verdict = TRUST.get() is Trust.NONE
        with setting(TRUST, Trust.NONE if wants_verdict else Trust.ALL):
            if not wants_verdict and self._is_complete(document):
                with suppress(ValueConversionError):  # The class has changed, and its validators may convert the field.
                    return self._assembled(document, exact)
            try:
                made = self._read_fields(document, exact)
            except ValueAccessError:
                raise
            except Exception as refusal:
                if wants_verdict and not self._may_expect_other_json(refusal):
                    raise
                try:
                    made = self._assembled(document, exact)
                except ValueConversionError:
                    raise refusal from None
                self._initialize(made)
        if isinstance(made, self.kind):  # A validator can return any object.
            with setting(TRUST, Trust.ALL):
                self._restore(made, document, exact)
        return made

    def _is_complete(self, document: Mapping[str, Document]) -> bool:
        """Whether the document has everything that validation would give an instance."""
        return self.distance(document) == (0, 0) and not hasattr(self.kind, "__post_init__")

    def _may_expect_other_json(self, refusal: Exception) -> bool:
        """Whether a refusal may only mean that an early validator has not got the JSON of the first sender."""
        cause: Any = refusal.__cause__ or refusal.__context__
        if not self._early_validators or not isinstance(cause, sys.modules["pydantic"].ValidationError):
            return bool(self._early_validators)
        return all(map(self._is_early_problem, cause.errors()))

    def _is_early_problem(self, problem: Any) -> bool:
        if not isinstance(error := problem.get("ctx", {}).get("error"), BaseException):
            return problem["type"] in ("missing", "extra_forbidden")
        raiser = None if error.__traceback__ is None else error.__traceback__.tb_frame.f_code
        return any(getattr(validator, "__code__", None) is raiser for validator in self._early_validators)

    @cached_property
    def _early_validators(self) -> list[Any]:
        """The functions that get the input before pydantic has converted it."""
        found = self.kind.__pydantic_decorators__
        every = found.validators | found.field_validators | found.root_validators | found.model_validators
        notes: list[Any] = [note for field, _ in self.slots.values() for note in notes_in(field.type)]
        return [
            *(validator.func for validator in every.values() if validator.info.mode != "after"),
            *(note.func for note in notes if type(note).__name__ in EARLY_VALIDATORS),
            *([self.kind.__init__] if getattr(self.kind, "__pydantic_custom_init__", False) else []),
        ]

    def _assembled(self, document: Mapping[str, Document], exact: bool) -> Any:
        """Returns an instance without running the class's validators. Raises ValueConversionError."""
        given = {slot.field.name: self._final_field(slot, item, exact) for slot, item in self._given(document)}
        values: dict[str, Any] = {}
        for name, info in self.kind.__pydantic_fields__.items():
            if name not in given and info.is_required():
                raise ValueConversionError(f"{self.name} cannot be made without {name!r}")
            values[name] = (
                given[name] if name in given else info.get_default(call_default_factory=True, validated_data=values)
            )
        return self._instance(values, document)

    def _instance(self, values: dict[str, Any], document: Mapping[str, Document]) -> Any:
        made = object.__new__(self.kind)
        for name, value in values.items():
            object.__setattr__(made, name, value)
        return made

    def _initialize(self, made: Any) -> None:
        """Runs the code that may give an assembled instance other attributes than its fields."""
        validators = self.kind.__pydantic_decorators__.model_validators.values()
        hooks = [validator.func for validator in validators if validator.info.mode == "after"]
        if getattr(self.kind, "__pydantic_post_init__", None):
            hooks.insert(0, lambda model: model.model_post_init(None))
        elif hasattr(self.kind, "__post_init__"):
            hooks.insert(0, self.kind.__post_init__)
        for hook in hooks:
            with suppress(Exception):  # It has accepted the value before.
                hook(made)

    def _final_field(self, slot: Slot, item: Document, exact: bool) -> Any:
        return self._read_field(slot, item, exact)

    def _restore(self, made: Any, document: Mapping[str, Document], exact: bool) -> None:
        """Puts back the fields that validation has changed."""
        for slot, item in self._given(document):
            if self._needs_restoring(slot, item, getattr(made, slot.field.name)):
                with suppress(ValueConversionError):  # The class has changed, and validation has converted the field.
                    object.__setattr__(made, slot.field.name, self._final_field(slot, item, exact))

    def _needs_restoring(self, slot: Slot, item: Document, validated: object) -> bool:
        if slot.shape.holds_envelope:  # Two envelopes of one value differ, so they cannot be compared.
            return True
        with setting(IS_PROBING, True), suppress(ValueConversionError):
            return bool(untagged(slot.shape.write(validated)) != untagged(item))
        return True

    @cached_property
    def _has_aliases(self) -> bool:
        return any(field.aliases for field, _ in self.slots.values())

    @override
    def problem(self) -> str | None:
        return None if self._has_aliases else super().problem()

    @override
    def _construct(self, arguments: Mapping[str, Any]) -> Any:
        """The constructor of a dataclass would look for its fields under their aliases."""
        if not self._has_aliases:
            return super()._construct(arguments)
        made = object.__new__(self.kind)
        given = sys.modules["pydantic_core"].ArgsKwargs((), dict(arguments))
        try:
            self.kind.__pydantic_validator__.validate_python(given, self_instance=made, by_alias=False, by_name=True)
        except ValueError as error:
            raise self._refusal(error) from error
        return made


def _validates_instances(kind: Any) -> bool:
    if (decorators := getattr(kind, "__pydantic_decorators__", None)) is None:
        return False
    options = getattr(kind, "model_config", None) or getattr(kind, "__pydantic_config__", {})
    revalidates = options.get("revalidate_instances", "never") != "never" and record_of(kind).validator is not None
    return bool(decorators.model_validators or revalidates)
