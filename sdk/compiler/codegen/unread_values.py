"""Removes the values of the module that a workflow's code cannot read, because every reader gets its definition.

    settings = Settings(password="hunter2", approval_from=100)
    settings.needs_approval(euros)      Settings(password=None, approval_from=100).needs_approval(euros)

An unread item or field becomes None, so a collection keeps its length and its keys. A class that only such constants
have loses its defaults, which may be secrets too, as in `password: str = os.environ["PASSWORD"]`. A method loses the
default of a parameter that every call passes.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Set
from contextlib import suppress

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.module import NotData
from konik.sdk.compiler.translation.part_reads import PartReads, constant_parts, with_field_classes
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.translation.uses import Operation, classes_in
from konik.sdk.values.records import is_record, library_of, record_of


def remove(to: Translator) -> None:
    """Changes the constants, methods and class table, and fills `Module.read_parts` and `Module.without_defaults`."""
    code: walker.Code = [[thread.body for thread in to.threads], to.module.functions]
    constants: list[ir.Constant] = []
    encoded: dict[int, tree.Expression] = {}
    for node in walker.walk(code):  # It continues with the new code of a constant.
        if isinstance(node, ir.Constant):
            constants.append(node)
            if (opened := _opened(node, to)) is not None:
                encoded[id(node.value)] = node.code
                node.code = opened
    _remove_passed_defaults(code, to)  # `constants` still has them, so that their classes lose their defaults too.
    if not constants:
        return
    reads = PartReads(to, _made_by_runs(to))
    for constant in constants:
        container = reads.constants.get(id(constant.value))
        if container is not None and not container.has_escaped:
            to.module.read_parts[id(constant.value)] = container.read
            constant.code = _with_only(container.read, constant)
        else:
            constant.code = encoded.get(id(constant.value), constant.code)
    # The default of a field can be a whole constant.
    kinds = with_field_classes((type(each.value) for each in constants), to)
    of_constants = {kind for kind in to.module.class_ids if with_field_classes([kind], to) & kinds}
    to.module.without_defaults = of_constants - reads.exposed
    _remove_defaults(to)


def _remove_passed_defaults(code: walker.Code, to: Translator) -> None:
    """Removes the defaults of methods that no call needs. A literal stays, because it is no secret."""
    calls = defaultdict[str, list[tree.MethodCall]](list)
    for call in walker.find(code, tree.MethodCall):
        calls[call.name].append(call)
    functions = to.module.functions
    needed = defaultdict[str, set[str]](set)
    for entry in to.module.classes.values():
        for name, id in (*entry.get("methods", {}).items(), *entry.get("properties", {}).items()):
            parameters = functions[id].parameters
            # The evaluator itself calls special methods and properties.
            if name.startswith("__") or name in entry.get("properties", ()):
                needed[id].update(parameters)
            for call in calls[name]:
                passed = 1 + sum(not isinstance(argument, tree.Star) for argument in call.arguments)
                needed[id].update(set(parameters[passed:]).difference(call.keywords))
    for id, function in functions.items():
        kept = needed[id].union(to.module.literal_defaults.get(id, ()))
        if not function.defaults.keys() <= kept:
            defaults = {name: default for name, default in function.defaults.items() if name in kept}
            functions[id] = tree.FunctionDefinition(function.parameters, function.body, defaults)


def _opened(constant: ir.Constant, to: Translator) -> tree.Restore | None:
    """The fields of a record that is stored as it travels, such as a model with a URL. None for other constants.

    It leaves out a field that a run cannot hold by itself. Reading that one therefore counts as reading the record.
    """
    value, kind = constant.value, type(constant.value)
    if not isinstance(constant.code, tree.EncodedConstant) or not is_record(kind) or kind not in to.module.class_ids:
        return None
    if getattr(value, "model_extra", None):
        return None
    fields: dict[str, tree.Expression] = {}
    for name in record_of(kind).fields:
        with suppress(NotData):
            fields[name] = to.module.constant(getattr(value, name))
    return tree.Restore(to.module.class_ids[kind], fields, False)


def _with_only(read: Set[Hashable], constant: ir.Constant) -> tree.Expression:
    parts = {key: code if key in read else None for key, code in constant_parts(constant).items()}
    match code := constant.code:
        case tree.DictDisplay(pairs):
            return tree.DictDisplay([tree.Pair(x.key, value) for x, value in zip(pairs, parts.values(), strict=True)])
        case tree.Display():
            return type(code)(list(parts.values()))
        case tree.New(class_id, fields) | tree.Restore(class_id, fields):
            kept = dict.fromkeys(record_of(type(constant.value)).fields) | {
                name: parts.get(name, value) for name, value in fields.items()
            }
            if isinstance(code, tree.New) and library_of(type(constant.value)) != "pydantic":
                return tree.New(class_id, kept)
            # `New` would validate a model, and refuse None.
            return tree.Restore(class_id, kept, isinstance(code, tree.Restore) and code.is_final)
        case _:
            raise AssertionError("a constant without parts always escapes")


def _made_by_runs(to: Translator) -> Iterator[type]:
    """Yields the classes that a run can instantiate without a call that passes all their fields."""
    yield from (kind for kind in to.module.class_ids if not is_record(kind))
    annotations = [*to.arrivals, *to.definitions.annotations, *to.definitions.exchanged.values()]
    for annotation in annotations:
        yield from classes_in(annotation, Operation.DEEP_COPY)
    names = set[object]()
    for node in walker.walk(to.bodies(), descend=lambda node: not isinstance(node, ir.Constant)):
        match node:
            case tree.NewModel(id) | tree.Validate(id) | tree.Restore(id):
                names.add(id)
            case tree.New(id) if to.module.classes[id].get("library") == "pydantic":
                names.add(id)
            case tree.StepOutput(described) | tree.EncodedConstant(_, described):
                names.update(walker.scalars_in(described))
            case ir.Step():
                names.update(walker.scalars_in([argument.type for argument in node.arguments]))
            case _:
                pass
    yield from (kind for kind, id in to.module.class_ids.items() if id in names)


def _remove_defaults(to: Translator) -> None:
    """Also empties the functions that only the default factories have called."""
    functions, factories = to.module.functions, list[str]()
    for kind in to.module.without_defaults:
        for field in to.module.entry(kind).get("fields", ()):
            field.pop("default", None)
            field.pop("default_tags", None)
            factories += [field.pop(key) for key in ("factory", "reset") if key in field]

    def called_by(code: walker.Code) -> list[str]:
        return [call.function_id for call in walker.find(code, tree.FunctionCall) if call.function_id in functions]

    candidates = set(walker.closure(factories, lambda id: called_by(functions[id])))
    others = [function for id, function in functions.items() if id not in candidates]
    used = called_by([others, [thread.body for thread in to.threads]])
    used += [id for id in walker.scalars_in(to.module.classes) if isinstance(id, str) and id in candidates]
    for id in candidates.difference(walker.closure(used, lambda id: called_by(functions[id]))):
        functions[id] = tree.FunctionDefinition(functions[id].parameters, [])
