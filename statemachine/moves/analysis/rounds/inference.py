# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Infers the type of a variable or an expression from the compiled code, where the module records no type.

A switch keeps a variable's value only if the type is the same in both versions (`kept_values.py`). A module of Konik
0.2.0 records only the types of inputs, step outputs and fields, and no module records those of a helper's variables:

    price = quote(item)          # ["record", "Price"], from the step's output
    total = price.amount * 3     # "decimal": the type of the field, which outranks the int
    extra = json.loads(text)     # "any": no rule applies

A type is written in the JSON of `sdk/values/type_json.py`. "any" means that the type is unknown.
"""

from typing import Any, Final

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, STR
from konik.api.programs import tree
from konik.api.programs.walker import Code
from konik.statemachine.moves.analysis.rounds.loops import Version

AMBIGUOUS: Final = ("float", "str")
"""These primitive types also store a Decimal, a date, a timedelta, a UUID or an enum, so they decide nothing."""
_PRIMITIVES: Final = {BOOL: "bool", DOUBLE: "float", INT: "int", STR: "str"}
_CONTAINERS: Final = {tree.ListDisplay: "list", tree.SetDisplay: "set", tree.DictDisplay: "dict"}
_RETURN_TYPES: Final = {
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
"""Return types, by the name of a function or method."""
_RANKS: Final = ("str", "decimal", "datetime", "date", "timedelta", "float", "int")
"""The result of arithmetic has the type of the operand that is listed first. `_arithmetic` has the exceptions."""
_DEPTH_MAX: Final = 12


def primitive(version: Version, name: str) -> str:
    """Returns the primitive type in which the WfSpec stores the variable."""
    types = version.plan.entrypoint.types
    return _PRIMITIVES.get(types[name].primitive_type, "any") if name in types else "any"


def of_variable(version: Version, name: str, visiting: tuple[str, ...] = ()) -> Any:
    """Returns the variable's recorded type, or else that of the first assignment whose type is known.

    `visiting` has the variables whose inference is in progress, and an empty string for each nested expression.
    """
    if (declared := version.module.get("variables", {}).get(name)) is not None:
        return declared
    if (stored := primitive(version, name)) not in ("any", *AMBIGUOUS):
        return stored
    # A variable can be assigned from itself, directly or through others, so the recursion needs an end.
    if name in visiting or len(visiting) > _DEPTH_MAX or name not in version.plan.entrypoint.types:
        return "any"
    version.budget.spend(len(version.points) // 10)
    found = "any"
    # An int decides nothing, because `total = 0` also starts a sum of floats or Decimals.
    for point in (point for point in version.points if name in point.certain):
        match point.code:
            case tree.Assign(tree.Var(), value):
                if (assigned := of_expression(version, value, (*visiting, name))) not in ("any", "int"):
                    return assigned
                if assigned == "int" and stored == "float":  # As in `total: float = 0`.
                    found = stored
    return found


def of_expression(version: Version, code: Code, visiting: tuple[str, ...] = ()) -> Any:
    def type_of(part: Code) -> Any:
        return of_expression(version, part, (*visiting, ""))

    version.budget.spend(5)
    match code if len(visiting) <= _DEPTH_MAX else None:
        case bool() | int() | float() | str():
            return type(code).__name__
        case tree.Var(name):
            return of_variable(version, name, visiting)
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
        case tree.BuiltInCall(name) | tree.MethodCall(_, name) if name in _RETURN_TYPES:
            return _RETURN_TYPES[name]
        case tree.BinaryOp(symbol, left, right) | tree.InPlaceOp(symbol, left, right):
            return _arithmetic(symbol, type_of(left), type_of(right))
        case tree.Choose(_, one, other) | tree.OrOp([one, other]) | tree.BuiltInCall("min" | "max", [one, other]):
            return found if (found := type_of(one)) == type_of(other) else "any"
        case (
            tree.UnaryOp("-", operand)
            | tree.BuiltInCall("abs", [operand])
            | tree.BuiltInCall("round", [operand, _])
            | tree.Item(operand, tree.SliceIndex())
        ):
            return type_of(operand)
        case tree.Item(owner):
            return _item_type(type_of(owner), ("list", "vartuple", "dict"))
        case tree.BuiltInCall("sum" | "min" | "max", [items, *_]):
            return _item_type(type_of(items), ("list", "vartuple", "set"))
        case tree.Attribute(owner, name):
            match type_of(owner):
                case ["record", class_id, *_]:
                    fields = version.module["classes"][class_id].get("fields", ())
                    return next((field.get("type", "any") for field in fields if field["name"] == name), "any")
    return "any"


def _item_type(container: Any, kinds: tuple[str, ...]) -> Any:
    """The type of a list's items, or of a dict's values, comes last, as in ["list", "int"]."""
    return container[-1] if type(container) is list and container[0] in kinds else "any"


def _arithmetic(symbol: str, left: Any, right: Any) -> str:
    if left not in _RANKS or right not in _RANKS:
        # One operand that is a str or a Decimal decides. `unknown % decimal` may format a string.
        return next((kind for kind in ("str", "decimal") if kind == left or (kind == right and symbol != "%")), "any")
    match symbol, left if left == right else None:
        case "-", "date" | "datetime":
            return "timedelta"
        case "/", "int" | "timedelta":
            return "float"
        case "//", "timedelta":
            return "int"
    return str(min(left, right, key=_RANKS.index))
