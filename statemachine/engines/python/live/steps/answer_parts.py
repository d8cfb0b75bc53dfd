"""The parts of an answer that its sender may not choose freely: fixed fields, secrets and files."""

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal, InvalidOperation
from typing import cast

from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import ITEM
from konik.statemachine import version
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.runs import entrances, form_secrets, own_values, ownership
from konik.statemachine.runs.node_type import At
from konik.statemachine.values import work
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.version.released import files


def wrong(at: At, form: UserTaskRun, results: Mapping[str, VariableValue]) -> dict[str, str]:
    """Returns what is expected of each wrong part, by its path."""
    found = {pointer("", name): "the secret, and not its mask" for name in form_secrets.masks_among(form, results)}
    found |= form_secrets.unrecognised_rows(form, results)
    for path in at.plan.node.user_task.fixed:
        name, *inside = cast(list[Json], json_text.parse(path))
        if isinstance(name, str) and name in form.initial:
            given = own_values.unserialized(at.run.context, results.get(name, VariableValue()))
            at.run.context.spend(work.of_walking(given) + work.of_walking(form.initial[name]))
            documents = json_text.from_value(form.initial[name]), json_text.from_value(given)
            found |= _changes(*documents, inside, pointer("", name))
    received = [form.shown, *form.initial.values()]
    if not version.OWNED_FILES.is_active(at.run.context.txn):
        return found | _legacy_foreign_files(at, results, received)
    # A draft from before version 8 has not been checked.
    saved = [(pointer("", name), value) for name, value in results.items() if name in form.results]
    entrance = entrances.to_run(at.run.context, form.id.wf_run_id, saved)._replace(received=received)
    return found | ownership.wrong(at.run.context, entrance)


def _changes(proposed: Json, given: Json, keys: Sequence[Json], path: str) -> Iterator[tuple[str, str]]:
    """`keys` lead to the fixed part. None stands for every item, so their number is fixed too."""
    if not keys:
        if not _is_same(proposed, given):
            yield path, "the proposed value, which cannot be changed"
        return
    before, after = _parts(proposed), _parts(given)
    if keys[0] is not None:
        yield from _changes(before.get(keys[0]), after.get(keys[0]), keys[1:], pointer(path, str(keys[0])))
    elif before.keys() != after.keys():
        yield path, f"the {len(before)} proposed items"
    else:
        for key, each in before.items():  # The key of a dict may be masked.
            yield from _changes(each, after[key], keys[1:], pointer(path, key if isinstance(key, int) else ITEM))


def _parts(document: Json) -> dict[object, Json]:
    if isinstance(document, list):
        return dict(enumerate(document))
    return dict[object, Json](document.items() if isinstance(document, dict) else ())


def _is_same(proposed: Json, given: Json) -> bool:
    """A missing key equals null, and plain JSON can have a number for an amount."""
    if isinstance(proposed, dict | list) and type(proposed) is type(given):
        before, after = _parts(proposed), _parts(given)
        return all(_is_same(before.get(key), after.get(key)) for key in before | after)
    if isinstance(proposed, str) and type(given) in (int, float):
        try:
            return Decimal(proposed) == Decimal(str(given))
        except InvalidOperation:
            return False
    return proposed == given and isinstance(proposed, bool) == isinstance(given, bool)


# Legacy: the behaviour and the data of earlier versions.


def _legacy_foreign_files(
    at: At, results: Mapping[str, VariableValue], received: Sequence[VariableValue]
) -> dict[str, str]:
    if not version.FILES.is_active(at.run.context.txn):
        return {}
    foreign = (
        x for x, value in results.items() if files.has_foreign(at.run.context, value, at.run.wf_run.id, received)
    )
    return {pointer("", name): "a file that was uploaded for this form" for name in foreign}
