"""Finds the arguments whose classes must not run their code on the value again when it arrives.

A record with a hook gets the mark `$final`. The models of a task's argument are covered by the value's claim.
"""

from typing import Any

from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.api.programs.special_methods import CONSTRUCTOR_HOOKS
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.checks.sent_values import needs_classes
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.language.validation import AutomaticValidation, Validation
from konik.sdk.values.records import PYDANTIC_VALIDATION
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import Described


def encoding(node: Node, argument: ir.Argument, to: Translator) -> type[tree.EncodeWithMarks] | None:
    """Returns None if the argument needs no marks, or its reader may not know them."""
    changing = {id for id, entry in to.module.classes.items() if _has_changing_hook(entry, to)}
    validating = {id for id, entry in to.module.classes.items() if _is_validating_model(entry)}
    if not (changing or validating) or not needs_classes(node, argument, to) or _is_for_person(node, argument):
        return None
    types = ModuleTypes(to.module.classes)
    classes = Described.within(types.parse(argument.type), types.classes).classes
    task = to.definitions.tasks.get(node.task.task_def_id.name)
    is_claimed = task is not None and not isinstance(task, Validation) and not validating.isdisjoint(classes)
    if any(to.module.class_ids.get(kind) in classes for kind in to.unvalidated):
        is_claimed = False  # The workflow builds such a record without its validators, and leaves them to the worker.
    if changing.isdisjoint(classes):
        return tree.EncodeAsValid if is_claimed else None
    # The hook may not have seen a value from outside yet, and a new mark would undo what it does.
    if isinstance(task, AutomaticValidation):
        return tree.EncodeWithMarks
    return tree.EncodeAsFinalAndValid if is_claimed else tree.EncodeAsFinal


def _is_validating_model(entry: dict[str, Any]) -> bool:
    return "validator" in entry and (entry["library"] == "pydantic" or entry["validator"] == PYDANTIC_VALIDATION)


def _has_changing_hook(entry: dict[str, Any], to: Translator) -> bool:
    """A hook whose code the module lacks may change anything."""
    if entry.get("validator") not in CONSTRUCTOR_HOOKS or entry["library"] in ("pydantic", "namedtuple"):
        return False
    hook = to.module.functions.get(entry.get("methods", {}).get(entry["validator"]))
    return hook is None or effects.may_mutate(hook.body, to.module.functions)


def _is_for_person(node: Node, argument: ir.Argument) -> bool:
    """The other arguments of a form are those of its reminders."""
    reminded = (variable for action in node.user_task.actions for variable in action.task.task.variables)
    return node.HasField("user_task") and all(variable is not argument.field for variable in reminded)
