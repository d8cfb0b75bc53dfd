"""The step that asks a person, with its reminders, notification and escalations."""

import ast
import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields
from datetime import UTC, datetime, timedelta
from types import FunctionType
from typing import Any, Final, TypeGuard, cast, get_args

from konik.api.pb.expressions_pb2 import UTActionTrigger, VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.api.programs.steps.forms import REFUSED
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common import functions
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of, bind, bind_for_step, for_step
from konik.sdk.compiler.constructs.steps import arrivals, deadlines, tasks, waits
from konik.sdk.compiler.translation.masking import Shown
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, is_none, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, generic, named, unwrapped
from konik.sdk.errors import TaskSignatureError
from konik.sdk.language import primitives
from konik.sdk.language import votes as vote_code
from konik.sdk.language.forms import Answer, Assignment, Comment, CommentedAnswer, Escalation, form_definition
from konik.sdk.language.local_forms import needs_assignment
from konik.sdk.language.validation import Arrival
from konik.sdk.values import marked_fields, rules, schema, shown_values
from konik.sdk.values.records import is_record

_COMMENTS: Final = "%comments"
_COLLECTIONS: Final = (list, tuple, set, frozenset, dict)


@dataclass(frozen=True)
class _Reminder:
    delay_seconds: tree.Expression
    call: tasks.TaskCall
    takes_assignment: bool


@dataclass(frozen=True)
class _Escalation:
    delay_seconds: tree.Expression
    user: Operand
    group: Operand


class _Listed:
    """Keeps a list known to the compiler inside an inlined function."""

    def __init__(self, items: object) -> None:
        self.items = items


def ask(node: ast.Call, to: Translator) -> Operand:
    return _valid_answer(bind_for_step(primitives.ask, node, to), node, to, _ask)


def _valid_answer(
    given: Mapping[str, Operand],
    node: ast.Call,
    to: Translator,
    asked: Callable[[Mapping[str, Operand], ast.Call, Translator], Operand],
) -> Operand:
    """Asks the same person again, with the reason and their values, until the form's class accepts the answer."""
    form: Any = given["form"].value if isinstance(given["form"], Known) else None
    _check_guest(given, node, to)
    if not is_record(form) or not rules.needing_python(form):
        return asked(given, node, to)
    given = {name: _kept(name, operand, node, to) for name, operand in given.items()}
    answer, value, user, is_valid = to.temporary(), to.temporary(form), to.temporary(str), to.temporary(bool)
    reason = to.temporary(str)
    guest = None if is_none(given["guest"]) else to.temporary(str)

    def take(arguments: Mapping[str, Operand]) -> Annotation:
        found = asked(arguments, node, to)
        to.assign(answer, to.code(found, node))
        to.assign(value, answer if asked is _ask else tree.Attribute(answer, "value"))
        to.assign(user, tree.Item(ir.call("konik.answered"), 0))
        if guest is not None:  # After an escalation, the answer is a user's.
            to.assign(guest, tree.Choose(ir.call("konik.is_guest_answer"), user, None))
            to.assign(user, tree.Choose(ir.call("konik.is_guest_answer"), None, user))
        to.assign(is_valid, arrivals.is_output_validated())
        return type_of(found)

    kind = take(given)
    with to.collecting(is_conditional=True) as body:
        with to.collecting() as attempt:
            built = tasks.validated(Computed(value, form), form, Arrival.FORM, form.__name__, node, to)
            to.assign(value, to.code(built, node))
            to.emit(tree.Break())
        refusal = to.temporary()
        with to.collecting() as refused:
            to.assign(text := to.temporary(str), ir.call("str", refusal))
            to.assign(reason, tree.BinaryOp("+", f"{REFUSED} ", ir.Revealed(text)))  # It quotes no masked data.
        to.emit(ir.Try(attempt, [ir.Handler([to.exception_name(ValueError, node)], refusal, refused)]))
        again = {"user": Computed(user, str), "notes": _with_notes(reason, given["notes"], node, to), "distinct": NONE}
        again["initial"] = Computed(value, form)
        if guest is not None:
            again["guest"] = Computed(guest, str)
        if not is_none(given["distinct"]):  # A colleague who took it over could answer twice.
            again |= {"group": NONE, "escalate": Known(())}
        take(given | again)
    to.emit(ir.While(tree.Compare("is", is_valid, False), body))
    if asked is _ask:
        return Computed(value, form)
    names = [each.name for each in fields(_answer_class(given["comments"]))]
    parts = {name: value if name == "value" else tree.Attribute(answer, name) for name in names}
    return Computed(tree.New(to.class_id(_answer_class(given["comments"]), node), parts), kind)


def _check_guest(given: Mapping[str, Operand], node: ast.AST, to: Translator) -> None:
    if is_none(given["guest"]):
        return
    if not is_none(given["user"]) or not is_none(given["group"]):
        raise to.refuse(node, "a guest's form has no user or group. Leave them out, or pass it on with escalate=")
    if is_none(given["notify"]):
        raise to.refuse(node, "guest= needs notify=, a task that sends Assignment.url. Otherwise nobody gets the link")


def _kept(name: str, operand: Operand, node: ast.AST, to: Translator) -> Operand:
    """A form that is asked again has the arguments of the first, and ends when that would have."""
    if name in ("deadline", "due") and not is_none(operand):
        operand = Computed(deadlines.due(operand, node, to))
    return to.save(operand)


def _with_notes(reason: ir.Variable, notes: Operand, node: ast.AST, to: Translator) -> Operand:
    if is_none(notes):
        return Computed(reason, str)
    own = tree.OrOp([to.code(notes, node), ""])
    return Computed(tree.BinaryOp("+", tree.BinaryOp("+", reason, "\n\n"), own), str)


def _ask(given: Mapping[str, Operand], node: ast.Call, to: Translator) -> Operand:
    form: Any = given["form"].value if isinstance(given["form"], Known) else None
    if not is_record(form):
        raise to.refuse(node, "ask() takes the class of a form, such as a dataclass: ask(Approval, group='finance')")
    if all(is_none(given[name]) for name in ("user", "group", "guest")):
        raise to.refuse(node, "ask() needs the user or the group that gets the form. Pass user=, group= or guest=")
    to.check_round_trip(form, node)
    tasks.require_distinct(form, node, to)
    with to.refusing(node, TaskSignatureError):
        definition = form_definition(form)
    if to.definitions.forms.setdefault(definition.name, definition) != definition:
        raise to.refuse(node, f"two forms are named {definition.name}. Rename one of the classes")
    to.definitions.exchanged["form", definition.name] = form
    to.definitions.first_asks.setdefault(form, to.refusal_at(node))
    step = to.step(definition.name, Node(user_task={"user_task_def_name": definition.name}), node)
    task = step.node.user_task
    strings = {"user": task.user_id, "group": task.user_group, "notes": task.notes}
    for name, field in (strings | {"title": task.title, "distinct": task.distinct, "guest": task.guest}).items():
        _string(step, field, given[name], name, node, to)
    if not is_none(key := given["distinct"]) and "secret" not in given:  # A vote has that option, and its own key.
        to.definitions.distinct_keys[step.name] = str(key.value) if isinstance(key, Known) else None
    task.is_secret = given.get("secret") == Known(True)
    _add_content(step, form, given, node, to)
    _add_excluded(step, given["exclude"], node, to)
    _add_reminders(step, given["reminders"], node, to)
    _add_notification(step, given["notify"], node, to)
    _add_escalations(step, given["escalate"], node, to)
    _add_due(step, given["due"], node, to)
    waits.limit(step, given["deadline"], node, to)
    return tasks.output(form, node, to, is_ballot=task.is_secret)


def answer(node: ast.Call, to: Translator) -> Operand:
    return _with_author(bind_for_step(primitives.ask, node, to), node, to)


def seat(node: ast.Call, to: Translator) -> Operand:
    arguments = for_step(arguments_of(node, to), to)
    secret = arguments.keywords.pop("secret")
    if not isinstance(secret, Known) or not isinstance(secret.value, bool):
        raise to.refuse(node, "secret must be True or False. For both kinds of vote, write an `if` with two calls")
    return _with_author(bind(inspect.signature(primitives.ask), arguments, node, to) | {"secret": secret}, node, to)


def keep_answers(node: ast.Call, to: Translator) -> Operand:
    error, answers = (to.code(operand, node) for operand in arguments_of(node, to).positional)
    return Computed(ir.call("konik.keep_answers", error, answers))


def _with_author(given: Mapping[str, Operand], node: ast.Call, to: Translator) -> Operand:
    if not isinstance(given["comments"], Known):
        raise to.refuse(node, "comments must be True or False, because it decides the class of the answer")
    return _valid_answer(given, node, to, _answer)


def _answer(given: Mapping[str, Operand], node: ast.Call, to: Translator) -> Operand:
    value, answered = _ask(given, node, to), to.local()
    parts = {
        "value": to.code(value, node),
        "user": tree.Item(to.let(answered, ir.call("konik.answered")), 0),
        "caller": tree.Item(answered, 1),
        "time": tree.Item(answered, 2),
    }
    kind = _answer_class(given["comments"])
    if kind is CommentedAnswer:
        parts["comments"] = _comments(node, to)
    return Computed(tree.New(to.class_id(kind, node), parts), generic(kind, type_of(value)))


def _answer_class(comments: Operand) -> type:
    return CommentedAnswer if isinstance(comments, Known) and comments.value else Answer


def _comments(node: ast.AST, to: Translator) -> tree.Expression:
    rows, row, found = (ir.Variable(each, None) for each in ("rows", "row", "found"))
    parts = {each.name: tree.Item(row, at) for at, each in enumerate(fields(Comment))}
    append = tree.Do(ir.method(found, "append", tree.New(to.class_id(Comment, node), parts)))
    body: ir.Block = [
        tree.Assign(found, tree.ListDisplay([])),
        ir.For(row, rows, to.local(), [append]),
        tree.Return(found),
    ]
    to.module.functions[_COMMENTS] = tree.FunctionDefinition(["rows"], body)
    return tree.FunctionCall(_COMMENTS, [], {"rows": ir.call("konik.comments")})


def several(node: ast.Call, to: Translator) -> Operand:
    arguments = arguments_of(node, to)
    form = next(iter(arguments.positional), arguments.keywords.get("form"))
    for name in ("reminders", "escalate"):
        if isinstance(listed := arguments.keywords.get(name, Known(())), Known):
            arguments.keywords[name] = Known(_Listed(listed.value))
    arguments.keywords["_has_deadline"] = Known(not is_none(arguments.keywords.get("deadline", NONE)))
    votes = functions.call_function(cast(FunctionType, vote_code.several), arguments, node, to)
    kind = _answer_class(arguments.keywords.get("comments", NONE))
    item = generic(kind, form.value if isinstance(form, Known) else None)
    to.definitions.votes.append(generic(list, item))
    return Computed(to.code(votes, node), generic(list, item))


def _add_due(step: ir.Step, due: Operand, node: ast.AST, to: Translator) -> None:
    if not is_none(due):
        to.argument(step, step.node.user_task.due, deadlines.due(due, node, to), "datetime")


def _string(step: ir.Step, field: VariableAssignment, given: Operand, name: str, node: ast.AST, to: Translator) -> None:
    if not is_none(given):
        to.check_type(given, str, node, name)
        if name in ("user", "group", "guest") and isinstance(given, Known) and not str(given.value).strip():
            raise to.refuse(node, f"the form's {name} is empty. Name a {name}, or leave {name}= out")
        to.show(code := to.code(given, node), None, node, f"the form's {name}")
        to.argument(step, field, code, "str")


def _add_content(step: ir.Step, form: type, given: Mapping[str, Operand], node: ast.AST, to: Translator) -> None:
    def as_json(field: VariableAssignment, value: Operand, annotation: Annotation, unless_masked: str = "") -> None:
        code, described = tree.TupleDisplay([to.code(value, node)]), ["tuple", to.describe(annotation, node)]
        to.argument(step, field, code, described, unless_masked=unless_masked)

    task = step.node.user_task
    if not is_none(given["show"]):
        shown = _shown_type(type_of(given["show"]))
        refusal = "show= has masked data, and its type does not say where. Pass a record, or annotate the variable"
        as_json(task.shown, given["show"], shown, "" if shown_values.is_declared(shown) else refusal)
        subject, advice = "what the form shows", "Put it into a masked field"
        if shown_values.is_declared(shown):
            code = to.code(given["show"], node)
            to.masking.shown.append(Shown(code, shown, subject, advice, to.refusal_at(node), is_in_part=True))
        task.hidden.extend(shown_values.masked_paths(shown))
    if not is_none(given["initial"]):
        to.check_type(given["initial"], form, node, "initial")
        to.show(to.code(given["initial"], node), form, node, "the form's initial values", "Put it into a masked field")
        as_json(task.initial, given["initial"], form)
    task.secret_fields.extend(marked_fields.secret_fields(form))
    task.readable_parts.extend(marked_fields.readable_parts(form))
    task.fixed.extend(marked_fields.fixed_paths(form))
    if task.fixed and is_none(given["initial"]):
        raise to.refuse(node, f"{form.__name__} has fields that are Fixed(), so ask() needs initial= for their values")


def _shown_type(annotation: Annotation) -> Annotation:
    """The type of nested collections is inferred from the first of them, and the others need not fit it."""
    inner = get_args(unwrapped(annotation)) if class_of(annotation) in _COLLECTIONS else ()
    is_nested = any(class_of(each) in _COLLECTIONS for each in inner)
    return None if is_nested and not schema.is_masked(annotation) else annotation


def _add_excluded(step: ir.Step, names: Operand, node: ast.AST, to: Translator) -> None:
    if is_none(names) or class_of(type_of(names)) is str:
        raise to.refuse(node, "exclude takes a list of names. Write exclude=[name]")
    if names != Known(()):
        to.show(code := to.code(names, node), None, node, "the names that the form excludes")
        if class_of(type_of(names)) is tuple:
            # A tuple's class is encoded from language version 8 on, so a live run would seem to have other arguments.
            code = ir.call("list", code)
        to.argument(step, step.node.user_task.excluded, code, "any")


def _add_reminders(step: ir.Step, given: Operand, node: ast.AST, to: Translator) -> None:
    if (reminders := _listed(given, _Reminder)) is None:
        raise to.refuse(node, "the reminders must be written out in the workflow: reminders=[reminder(…), …]")
    for each in reminders:
        action = step.node.user_task.actions.add(
            hook=UTActionTrigger.ON_ARRIVAL, takes_assignment=each.takes_assignment
        )
        to.show(each.delay_seconds, None, node, "the time of a reminder")
        to.argument(step, action.delay_seconds, each.delay_seconds, "int")
        tasks.fill(step, action.task.task, each.call, node, to)
        step.node.action_defaults.append(each.call.defaults)


def _add_notification(step: ir.Step, task: Operand, node: ast.AST, to: Translator) -> None:
    if is_none(task):
        return
    if not isinstance(task, Known) or not tasks.is_task(task.value):
        raise to.refuse(node, "notify takes a @task with one parameter, an Assignment. Write notify=send_link")
    call = tasks.task_call(task.value, _blank_assignment(node, to), node, to)
    called = call.configured.task
    if class_of(wanted := next(it.annotation for it in called.parameters if not it.is_context)) is not Assignment:
        raise to.refuse(node, f"notify passes an Assignment, and {called.name} takes {named(wanted)}. Change its type")
    if called.is_async:
        raise to.refuse(node, f"{called.name} is async, and notify awaits nothing. Use a plain task")
    action = step.node.user_task.actions.add(is_notification=True)
    action.delay_seconds.literal_value.int = 0
    tasks.fill(step, action.task.task, call, node, to)


def _blank_assignment(node: ast.AST, to: Translator) -> Arguments:
    """The engine replaces the argument. A deploy needs its type, to compare the call with the task."""
    blank = tree.New(to.class_id(Assignment, node), {field.name: "" for field in fields(Assignment)})
    return Arguments([Computed(blank, Assignment)], {})


def _add_escalations(step: ir.Step, given: Operand, node: ast.AST, to: Translator) -> None:
    escalations = _listed(given, _Escalation)
    if (constants := _listed(given, Escalation)) is not None:
        escalations = [_escalation(Known(it.after), Known(it.user), Known(it.group), node, to) for it in constants]
    if escalations is None:
        raise to.refuse(node, "the escalations must be written out: escalate=[reassign(…), …]")
    for each in escalations:
        added = step.node.user_task.escalations.add()
        to.show(each.delay_seconds, None, node, "the time of an escalation")
        to.argument(step, added.delay_seconds, each.delay_seconds, "int")
        _string(step, added.user_id, each.user, "user", node, to)
        _string(step, added.user_group, each.group, "group", node, to)


def _is_sequence(value: object) -> TypeGuard[Sequence[Any]]:
    return isinstance(value, list | tuple)


def _listed[T](given: Operand, kind: type[T]) -> list[T] | None:
    listed = given.value if isinstance(given, Known) else None
    listed = listed.items if isinstance(listed, _Listed) else listed
    return list(listed) if _is_sequence(listed) and all(isinstance(each, kind) for each in listed) else None


def reminder(node: ast.Call, to: Translator) -> Operand:
    arguments = tasks.task_arguments(node, to, is_lasting=True)
    after, task = [*arguments.positional[:2], NONE, NONE][:2]
    if not isinstance(task, Known) or not tasks.is_task(task.value):
        raise to.refuse(node, "reminder() takes a timedelta or a datetime, a task, and the task's arguments")
    del arguments.positional[:2]
    called = task.value.task if isinstance(task.value, tasks.Configured) else task.value
    takes_assignment = not arguments.positional and not arguments.keywords and needs_assignment(called)
    call = tasks.task_call(task.value, _blank_assignment(node, to) if takes_assignment else arguments, node, to)
    if call.configured.task.is_async:
        raise to.refuse(node, f"{call.configured.task.name} is async, and a reminder awaits nothing. Use a plain task")
    return Known(_Reminder(_delay_seconds(after, "reminder()", node, to), call, takes_assignment))


def reassign(node: ast.Call, to: Translator) -> Operand:
    given = bind(inspect.signature(primitives.reassign), for_step(arguments_of(node, to), to, True), node, to)
    return Known(_escalation(given["after"], given["user"], given["group"], node, to))


def _escalation(after: Operand, user: Operand, group: Operand, node: ast.AST, to: Translator) -> _Escalation:
    if is_none(user) and is_none(group):
        raise to.refuse(node, "reassign() takes a timedelta or a datetime, and user=, group= or both")
    return _Escalation(_delay_seconds(after, "reassign()", node, to), user, group)


def _delay_seconds(after: Operand, caller: str, node: ast.AST, to: Translator) -> tree.Expression:
    """The engine evaluates it when the form opens. A datetime that has passed by then is due at once."""
    kind = class_of(type_of(after))
    if is_none(after) or (kind is not None and not issubclass(kind, timedelta | datetime)):
        raise to.refuse(node, f"{caller} takes a timedelta or a datetime as its time. Write timedelta(days=…)")
    if kind is not None and issubclass(kind, timedelta):
        return tasks.whole_seconds(to.code(after, node))
    deadlines.require_zone(after, node, to)
    given = to.local()
    is_timestamp = tree.IsInstance(to.let(given, to.code(after, node)), ["datetime.datetime"])
    remaining = tree.BinaryOp("-", given, ir.call("datetime.datetime.now", to.code(Known(UTC), node)))
    return ir.call("max", tasks.whole_seconds(tree.Choose(is_timestamp, remaining, given)), 0)
