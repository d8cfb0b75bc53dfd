"""Reads the texts by which a run's inputs or a variable are indexed, each with the whole value that it stands for."""

from collections.abc import Iterable
from typing import Final, NamedTuple

from konik.api.pb.ids_pb2 import VariableId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs import stages
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import INDEX_TEXT_CHARACTERS_MAX
from konik.statemachine.runs.indexed_inputs import readable_of, shortened
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    KEPT_VALUES,
    RUN_INPUTS,
    VARIABLES,
    first_input_part,
    variable_key,
    variable_part,
)
from konik.statemachine.values import readable_parts, work
from konik.statemachine.values.text import input_texts
from konik.statemachine.values.text.render import index_text
from konik.statemachine.values.work import WorkMeter

_READ_BYTES_PER_UNIT: Final = 256
_WALKED_PER_UNIT: Final = 8
"""Only reading the parts of a value is cheaper than comparing or changing them."""


class IndexedText(NamedTuple):
    name: str
    """The field, as the index names it."""
    text: str
    """As `index_text` gives it."""
    whole: str | None
    """None for a long input of which the run has kept only the start."""

    @property
    def value(self) -> str:
        return shortened(self.text) if self.whole is None else self.whole


def of_inputs(reader: Reader, wf_run: WfRun, meter: WorkMeter) -> list[IndexedText]:
    """An entry that `Words` has added has the whole value of its input."""
    prefix = keys.wf_run(reader.tenant, wf_run.id)
    record = reader.load(RUN_INPUTS, prefix + keys.PART_INPUTS)
    if record is None:
        return []
    texts = {entry.path: entry.text for entry in record.inputs}
    wholes = _by_text([record.stage])
    names = {input_texts.variable_of(path) for path, text in texts.items() if _is_cut(text) and path != stages.PATH}
    for name in sorted(names):
        wholes |= _by_text(_strings_of_input(reader, wf_run, prefix, name, meter))
    return [
        IndexedText(path, text, _whole(texts[path.partition(input_texts.WORD)[0]], wholes))
        for path, text in texts.items()
    ]


def of_variable(reader: Reader, id: VariableId, meter: WorkMeter) -> list[IndexedText]:
    variable = reader.load(VARIABLES, variable_key(reader.tenant, id))
    if variable is None:
        return []
    meter.spend(_work_of_reading(variable.value))
    if (facts := indexes.INDEXED[VARIABLES].facts(reader, variable)) is None:
        return []
    wholes = _by_text(input_texts.strings(variable.value))
    return [IndexedText(name, text, _whole(text, wholes)) for name, text in facts[1]]


def _strings_of_input(reader: Reader, wf_run: WfRun, prefix: bytes, name: str, meter: WorkMeter) -> list[str]:
    """Returns those that are not masked, of its current value and of the one with which the run has started."""
    variable = reader.load(VARIABLES, prefix + variable_part(0, name))
    if variable is None:
        return []
    first = reader.load(KEPT_VALUES, prefix + first_input_part(name))
    values = [variable.value] if first is None else [variable.value, first.value]
    meter.spend(sum(map(_work_of_reading, values)))
    if variable.masked:
        parts = readable_of(reader.existing_plan(wf_run.wf_spec_id), wf_run, name)
        values = [readable_parts.shown(value, parts) for value in values] if parts else []
    return [text for value in values for text in input_texts.strings(value)]


def _work_of_reading(value: VariableValue) -> int:
    """The work of loading a value, of finding its strings, and of their digests."""
    return value.ByteSize() // _READ_BYTES_PER_UNIT + work.of_walking(value) // _WALKED_PER_UNIT


def _is_cut(text: str) -> bool:
    return len(text) > INDEX_TEXT_CHARACTERS_MAX


def _by_text(strings: Iterable[str]) -> dict[str, str]:
    return {index_text(VariableValue(str=text)): text for text in strings if _is_cut(text)}


def _whole(text: str, wholes: dict[str, str]) -> str | None:
    return wholes.get(text) if _is_cut(text) else text
