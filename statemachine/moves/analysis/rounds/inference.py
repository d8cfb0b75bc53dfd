"""Infers the types that a module does not record: Konik 0.2.0 has only those of inputs, outputs and fields.

Types are JSON, and "any" means unknown.
"""

from typing import Any, Final

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, STR
from konik.api.programs import tree
from konik.api.programs.walker import Code
from konik.statemachine.moves.analysis.rounds.loops import Version

AMBIGUOUS: Final = ("float", "str")
"""A variable has one of these primitive types also if it is a Decimal, a date, a timedelta, a UUID or an enum."""
_PRIMITIVES: Final = {BOOL: "bool", DOUBLE: "float", INT: "int", STR: "str"}
_CONTAINERS: Final = {tree.ListDisplay: "list", tree.SetDisplay: "set", tree.DictDisplay: "dict"}
_RESULTS: Final = {
    name: result
    for result, names in {
        "date": "datetime.date datetime.date.fromisoformat date",
        "datetime": "datetime.datetime datetime.datetime.now",
        "decimal": "decimal.Decimal quantize",
        "float": "float random.random random.uniform time.time timestamp total_seconds",
        "int": "int len",
        "str": "str repr json.dumps format isoformat join lower removeprefix removesuffix strftime strip title upper",
        "timedelta": "datetime.timedelta",
        "uuid": "uuid.UUID uuid.uuid4",
    }.items()
    for name in names.split()
}
"""Those of functions and methods."""
_DOMINANCE: Final = ("str", "decimal", "datetime", "date", "timedelta", "float", "int")
"""Arithmetic gives the operand's type that comes first here, apart from the exceptions in `_arithmetic`."""
_DEPTH_MAX: Final = 12


def primitive(version: Version, name: str) -> str:
    types = version.plan.entrypoint.types
    return _PRIMITIVES.get(types[name].primitive_type, "any") if name in types else "any"


def of_variable(version: Version, name: str, path: tuple[str, ...] = ()) -> Any:
    """Returns the type of one of the workflow's own variables. `path` has those that are being inferred already."""
    if (declared := version.module.get("variables", {}).get(name)) is not None:
        return declared
    if (stored := primitive(version, name)) not in ("any", *AMBIGUOUS):
        return stored
    # A variable can be assigned from itself, directly or through others, so the recursion needs an end.
    if name in path or len(path) > _DEPTH_MAX or name not in version.plan.entrypoint.types:
        return "any"
    version.budget.spend(len(version.points) // 10)
    found = "any"
    for point in (each for each in version.points if name in each.certain):
        match point.code:
            case tree.Assign(tree.Var(), value):
                if (assigned := of_expression(version, value, (*path, name))) not in ("any", "int"):
                    return assigned
                if assigned == "int" and stored == "float":  # As in `total: float = 0`.
                    found = stored
    return found


def of_expression(version: Version, code: Code, path: tuple[str, ...] = ()) -> Any:
    def of(part: Code) -> Any:
        return of_expression(version, part, (*path, ""))

    version.budget.spend(5)
    match code if len(path) <= _DEPTH_MAX else None:
        case bool() | int() | float() | str():
            return type(code).__name__
        case tree.Var(name):
            return of_variable(version, name, path)
        case tree.StepOutput(described) | tree.EncodedConstant(_, described):
            return described
        case tree.FString():
            return "str"
        case tree.MemberByName(class_id) | tree.MemberByValue(class_id):
            return ["enum", class_id]
        case tree.New(class_id):
            return ["record", class_id]
        case tree.ListDisplay() | tree.SetDisplay() | tree.DictDisplay() as display:
            return [_CONTAINERS[type(display)], "any"]
        case tree.BuiltInCall(name) | tree.MethodCall(_, name) if name in _RESULTS:
            return _RESULTS[name]
        case tree.BinaryOp(symbol, left, right) | tree.InPlaceOp(symbol, left, right):
            return _arithmetic(symbol, of(left), of(right))
        case tree.Choose(_, one, other) | tree.OrOp([one, other]) | tree.BuiltInCall("min" | "max", [one, other]):
            return found if (found := of(one)) == of(other) else "any"
        case (
            tree.UnaryOp("-", x)
            | tree.BuiltInCall("abs", [x])
            | tree.BuiltInCall("round", [x, _])
            | tree.Item(x, tree.SliceIndex())
        ):
            return of(x)
        case tree.Item(owner):
            return _item(of(owner), ("list", "vartuple", "dict"))
        case tree.BuiltInCall("sum" | "min" | "max", [items, *_]):
            return _item(of(items), ("list", "vartuple", "set"))
        case tree.Attribute(owner, name):
            match of(owner):
                case ["record", class_id, *_]:
                    fields = version.module["classes"][class_id].get("fields", ())
                    return next((each.get("type", "any") for each in fields if each["name"] == name), "any")
    return "any"


def _item(container: Any, kinds: tuple[str, ...]) -> Any:
    return container[-1] if type(container) is list and container[0] in kinds else "any"


def _arithmetic(symbol: str, left: Any, right: Any) -> str:
    if left not in _DOMINANCE or right not in _DOMINANCE:
        # These two combine with no type that dominates them, except in `text % value`.
        return next((each for each in ("str", "decimal") if each == left or (each == right and symbol != "%")), "any")
    match symbol, left if left == right else None:
        case "-", "date" | "datetime":
            return "timedelta"
        case "/", "int" | "timedelta":
            return "float"
        case "//", "timedelta":
            return "int"
    return str(min(left, right, key=_DOMINANCE.index))
