"""Links the parts of calls that only a run can decide: the keys of `**`, and the function from a table."""

from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.documents import expect, expect_name, expect_names
from konik.statemachine.programs.errors import InvalidProgram, raised, type_error, unsupported
from konik.statemachine.programs.linker.expressions import pair
from konik.statemachine.programs.linker.linking import EXPRESSIONS, Linking, Node, starred
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.text import charged
from konik.statemachine.programs.runtime import Code, Frame, Runtime
from konik.statemachine.programs.values.classes import RecordClass
from konik.statemachine.programs.values.kinds import Record, TableFunction, mismatch, plain, type_name
from konik.statemachine.programs.values.mappings import Dict

form: Final = EXPRESSIONS.form


@form("keywords", since=version.UNPACKED_KEYWORDS)
def _keywords(linking: Linking, callee_node: Node, entry_nodes: Node, signature: Node) -> Code:
    """The dict of a call's keywords, after Python's checks.

    `signature` is null if any keyword will do. Otherwise it lists the parameters that are `filled` by position, and
    the `required` and `optional` ones.
    """
    callee = expect_name(callee_node)
    entries = [
        (None, linking.expression(key[1])) if starred(key) else (expect_name(key), linking.expression(value))
        for key, value in (pair(node, "a keyword") for node in expect(list, entry_nodes, "keywords"))
    ]
    lists = expect(dict, {} if signature is None else signature, "a signature")
    filled, required, optional = (
        expect_names(lists.get(each, []), each) for each in ("filled", "required", "optional")
    )
    accepted = frozenset((*required, *optional))
    linking.cost += 10 + len(filled) + len(required)

    def gather(frame: Frame) -> Dict:
        runtime, given = frame.runtime, dict[str, Value]()
        for name, code in entries:
            value = code(frame)
            for key, item in [(name, value)] if name is not None else _unpacked(runtime, callee, value):
                if key in given:
                    raise type_error(charged(runtime, f"{callee}() got multiple values for keyword argument '{key}'"))
                given[key] = item
        for key in given if signature is not None else ():
            if key not in accepted:
                problem = "multiple values for argument" if key in filled else "an unexpected keyword argument"
                raise type_error(charged(runtime, f"{callee}() got {problem} '{key}'"))
        if missing := [f"'{name}'" for name in required if name not in given]:
            raise type_error(charged(runtime, f"{callee}() missing {_arguments_text(missing)}"))
        return Dict(runtime, given.items())

    return gather


def _unpacked(runtime: Runtime, callee: str, mapping: Value) -> list[tuple[str, Value]]:
    if not isinstance(mapping, Dict):
        raise mismatch(f"{callee}() argument after ** must be a mapping, not {type_name(mapping)}", mapping)
    pairs = [(plain(runtime, key), item) for key, item in mapping.pairs(runtime)]
    if any(type(key) is not str for key, _ in pairs):
        raise type_error("keywords must be strings")
    runtime.spend(sum(4 + len(key) // 32 for key, _ in pairs))
    return pairs


def _arguments_text(names: list[str]) -> str:
    *others, last = names
    if not others:
        return f"1 required positional argument: {last}"
    return f"{len(names)} required positional arguments: {', '.join(others)}{',' * (len(others) > 1)} and {last}"


@form("model", since=version.UNPACKED_KEYWORDS)
def _model(linking: Linking, class_id: Node, source: Node, field_nodes: Node, extra: Node) -> Code:
    """A pydantic model from a dict of keywords.

    `field_nodes` has for each field its keywords, and the expression for its default unless the class table has that.
    A field that is required has neither. `extra` is pydantic's option.
    """
    cls, compute = linking.user_class(RecordClass, class_id), linking.expression(source)
    if cls.library != "pydantic" or expect(dict, field_nodes, "fields").keys() != cls.fields.keys():
        raise InvalidProgram(f"{cls.name} must be a pydantic model, and be given exactly its fields")
    fields = {name: _model_field(linking, field_nodes[name]) for name in cls.fields}
    codec = linking.definitions.codec

    def build(frame: Frame) -> Record:
        runtime, keywords, values = frame.runtime, compute(frame), dict[str, Value]()
        cls.refuse("__post_init__")
        if type(keywords) is not Dict:
            raise unsupported(f"building a {cls.name} from a {type_name(keywords)}")
        used, unset = 0, []
        for name, (keys, default) in fields.items():
            if (key := next((each for each in keys if keywords.has(runtime, each)), None)) is not None:
                values[name], used = keywords.get(runtime, key), used + 1
            elif default is not None:
                values[name] = default(frame)
                unset.append(name)
            elif not cls.fields[name].entry.keys() & {"default", "factory"}:
                raise raised("ValidationError", f"{cls.name}.{name}: Field required")
        if used < len(keywords) and extra == "forbid":
            raise raised("ValidationError", f"{cls.name}: Extra inputs are not permitted")
        if used < len(keywords) and extra != "ignore":
            raise unsupported(f"building a {cls.name} with extra fields")
        model = codec.build(cls.id, values, runtime)
        model.mark_unset(unset, runtime)
        return model

    return build


def _model_field(linking: Linking, node: Node) -> tuple[tuple[str, ...], Code | None]:
    field = expect(dict, node, "a field")
    default = linking.expression(field["default"]) if "default" in field else None
    return expect_names(field.get("keywords"), "the keywords of a field"), default


@form("table function", since=version.FUNCTION_TABLES)
def _table_function(linking: Linking, name: Node) -> Code:
    function = TableFunction(expect_name(name))
    linking.cost += len(function.name) // 4
    return lambda frame: function


@form("which", since=version.FUNCTION_TABLES)
def _which(linking: Linking, source: Node, name_nodes: Node) -> Code:
    """The position of a function among those that the compiler has emitted a call for."""
    compute = linking.expression(source)
    positions = {name: number for number, name in enumerate(expect_names(name_nodes, "the functions of a table"))}
    linking.cost += 10

    def which(frame: Frame) -> int:
        function = compute(frame)
        if type(function) is not TableFunction:
            raise mismatch(f"'{type_name(function)}' object is not callable", function)
        if function.name not in positions:
            raise unsupported(f"calling {function.name}, which is not in the table of this call,")
        return positions[function.name]

    return which
