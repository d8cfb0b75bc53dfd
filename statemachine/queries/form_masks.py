"""Masks a form's own fields. They are stored without flags, so the workflow's version says which are masked."""

import json

from google.protobuf.field_mask_pb2 import FieldMask

from konik.api.pb.forms_pb2 import Form
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.json_schema import has_keyword
from konik.api.programs.notes import NOTES, Notes
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.plan import mask_tables
from konik.statemachine.queries import schemas
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import form_secrets, people
from konik.statemachine.storage.tables import NODE_RUNS, node_run_key
from konik.statemachine.values.value import MASK

_MASK_TABLES_SINCE, _NOTES_SINCE = 4, 6
"""From these language versions on, a module lacks that part only if it would be empty."""


class FormMasks:
    """Masks the forms of one query in place, and analyses each graph node once."""

    def __init__(self, reader: Reader, voter: str = "") -> None:
        """`voter` is the person for whom the caller shows a form, if the query names one."""
        self._reader = reader
        self._voter = voter
        self._unmasked: dict[tuple[bytes, str, str], set[str] | None] = {}
        self._unlisted: dict[tuple[bytes, str, str], list[str]] = {}

    def hide_from_viewer(self, *tasks: UserTaskRun) -> None:
        for task in tasks:
            step = step_of(self._reader, task)
            if people.is_viewer(self._reader, task):
                self.hide(task, step)
            else:
                self.list_secrets(task, step)
                form_secrets.hide(self._reader, task, self._voter)

    def list_secrets(self, task: UserTaskRun, step: NodeRun) -> None:
        """Completes `secret_fields` with the masked fields that an earlier compiler has left out."""
        if not version.SECRET_FIELDS.is_active(self._reader.txn):
            return  # A command would store the asterisks that a caller sends back.
        if (place := _place(step)) not in self._unlisted:
            self._unlisted[place] = _unlisted_secrets(self._reader, task) if step.node_name else []
        task.secret_fields.extend(name for name in self._unlisted[place] if name not in task.secret_fields)

    def hide(self, task: UserTaskRun, step: NodeRun) -> None:
        self.list_secrets(task, step)
        form_secrets.hide(self._reader, task, self._voter)
        if (unmasked := self._unmasked_fields(task, step)) is not None:
            for values in (task.initial, task.results, *(x.saved.results for x in task.events if x.HasField("saved"))):
                for name in set(values) - unmasked:
                    values[name].CopyFrom(MASK)
                for name in unmasked.intersection(values, task.secret_fields):
                    values[name].CopyFrom(form_secrets.shown(task, name, values[name]))

    def unmasked_results(self, task: UserTaskRun, step: NodeRun) -> list[str]:
        """Returns the answered fields that have no masked part."""
        self.list_secrets(task, step)
        unmasked = self._unmasked_fields(task, step)
        shown = task.results.keys() - task.secret_fields
        return sorted(shown if unmasked is None else shown & unmasked)

    def _unmasked_fields(self, task: UserTaskRun, step: NodeRun) -> set[str] | None:
        if (place := _place(step)) not in self._unmasked:
            self._unmasked[place] = _unmasked_fields(self._reader, task, step) if step.node_name else set()
        return self._unmasked[place]


def step_of(reader: Reader, task: UserTaskRun) -> NodeRun:
    """Returns an empty step if it was deleted. A form in the change feed can outlive its run, whose id is reused."""
    step = reader.load(NODE_RUNS, node_run_key(reader.tenant, task.node_run_id))
    return step if step is not None and step.user_task.user_task_run_id == task.id else NodeRun()


def list_secrets(reader: Reader, task: UserTaskRun) -> None:
    FormMasks(reader).list_secrets(task, step_of(reader, task))


def for_outsider(reader: Reader, task: UserTaskRun, *more: str) -> Form:
    """Copies the question and the named fields for a guest or a requester, so that a later field is hidden."""
    list_secrets(reader, task)
    form_secrets.hide(reader, task)
    form = schemas.described(reader, task)
    visible = FieldMask(paths=["title", "notes", "shown", "initial", "secret_fields", *more])
    visible.MergeMessage(task, form.user_task_run)
    return form


def _place(step: NodeRun) -> tuple[bytes, str, str]:
    return step.wf_spec_id.SerializeToString(), step.thread_spec_name, step.node_name


def _unlisted_secrets(reader: Reader, task: UserTaskRun) -> list[str]:
    plan = schemas.types_of_form(reader, task).plan
    if plan is None or not plan.semantics.has_codec:
        return []
    if version.SECRET_FIELDS.is_in(plan.programs.module.definitions.language):
        return []
    try:
        return sorted(name for name, is_masked in _noted_masks(reader, task).items() if is_masked)
    except Rejection:
        return []


def _noted_masks(reader: Reader, task: UserTaskRun) -> dict[str, bool]:
    """Returns whether each field has a masked part. Raises FAILED_PRECONDITION if the form's type is too large."""
    schema = json.loads(schemas.of_form(reader, task, None)[0])
    return {name: has_keyword(schema, each, "x-masked") for name, each in schema.get("properties", {}).items()}


def _unmasked_fields(reader: Reader, task: UserTaskRun, step: NodeRun) -> set[str] | None:
    """Returns the fields that the workflow's version records as readable, at least in part. None stands for all."""
    types = schemas.types_of_form(reader, task)
    if (plan := types.plan) is None:
        return set()
    if not plan.semantics.has_codec:  # Only a Python type can mask a form's field.
        return None
    language = plan.programs.module.definitions.language
    if not types.fields or language < _MASK_TABLES_SINCE:
        return set()
    try:
        fields = {name for name, is_masked in _noted_masks(reader, task).items() if not is_masked}
        table = mask_tables.read(plan.programs.document)
    except Rejection:
        return set()
    node = plan.spec.thread_specs[step.thread_spec_name].nodes[step.node_name]
    fields |= set(map(form_secrets.field_of, node.user_task.readable_parts))
    # Notes that were too large to store or to read are present, but empty.
    is_noted = plan.programs.notes != Notes() if NOTES in plan.programs.document else language >= _NOTES_SINCE
    if table is None:  # No value that the code reads is masked.
        is_read = plan.programs.output_type(step.thread_spec_name, step.node_name) != UNKNOWN
        return fields if is_noted or is_read else set()
    outputs = [table.outputs.get(f"{step.thread_spec_name}/{edge.sink_node_name}", {}) for edge in node.outgoing_edges]
    if any(each.get("") for each in outputs):  # The whole answer is masked.
        return set()
    if is_noted or types.answer[1] not in table.declared:
        return fields
    # Before 0.6.0, only the graph node that reads the answer knows its masks.
    return {name for name in fields if not all(each.get(f"{name}.", True) for each in outputs)}
