"""No code decides by the text of an error, because a reworded message would then change what it does."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGES = ("api", "cluster", "httpclient", "objectstore", "sdk", "server", "statemachine", "testing")

TEXT_ATTRIBUTES = {"message", "error_message", "msg", "details", "strerror"}
ERROR_VARIABLES = {"error", "refusal", "rejection", "failure"}
SEARCHES = {"startswith", "endswith", "find", "match", "fullmatch", "search"}

ALLOWED = {
    # A library reports the case only in its text.
    "json_messages._without_values",
    "runtime._on_unhandled_exception",
    "json_text._decode_error",
    "pool._is_worth_logging",
    "stand_ins._blank",
    "buckets.upload",
    "stores._translating_errors",
    "constraints.refusal_of",
    "reasons._of_msgspec",
    # gRPC and released nodes say only in their text that they do not know a method. The text is merely replaced.
    "statuses.from_status",
    # LittleHorse fixes this text. Advice is merely added to it.
    "errors.lacks_permission",
    # The text is itself the data: it is formatted, or compared with the last one that was logged.
    "errors._refuse",
    "members.admit",
    "supervisor._reporting",
    "reasons._literal",
    # It compares two stored copies of one message, to find the attempt that an incident quotes.
    "incidents.error_of",
    # Release 6bd31b8 stored these texts, and its data cannot change.
    "commands.complete_failure_message",
}


def is_text(node: ast.AST) -> bool:
    match node:
        case ast.Attribute(attr=name):
            return name in TEXT_ATTRIBUTES
        case ast.Call(func=ast.Name(id="str"), args=[ast.Name(id=name)]):
            return name in ERROR_VARIABLES
        case (
            ast.Call(func=ast.Attribute(attr="lower", value=inner)) | ast.Call(func=inner) | ast.NamedExpr(value=inner)
        ):
            return is_text(inner)
    return False


def reads_text(node: ast.AST) -> bool:
    match node:
        case ast.Compare(ops=[ast.Eq() | ast.NotEq() | ast.In() | ast.NotIn()], left=left, comparators=[right]):
            # Equality of two results compares their messages too.
            is_whole_result = ast.unparse(left) in ("result", "refusal") and ast.unparse(right).isupper()
            return is_text(left) or is_text(right) or is_whole_result
        case ast.Call(func=ast.Attribute(attr=name, value=subject), args=arguments) if name in SEARCHES:
            return any(is_text(each) or ast.unparse(each) == "message" for each in (subject, *arguments))
    return False


def functions_that_read_text() -> Iterator[tuple[str, Path]]:
    for file in (file for package in PACKAGES for file in (ROOT / package).rglob("*.py") if file.parent.name != "pb"):
        for node in ast.walk(ast.parse(file.read_text())):
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and any(map(reads_text, ast.walk(node))):
                yield f"{file.stem}.{node.name}", file.relative_to(ROOT)


@pytest.mark.slow
def test_no_function_decides_by_the_text_of_an_error():
    found = {name: str(file) for name, file in functions_that_read_text() if name not in ALLOWED}
    assert found == {}, "decide by the error's class, status code or RefusalCause"


@pytest.mark.parametrize(
    "source",
    [
        "result.message != NO_LEADER",
        "result == DRAINING",
        "f'partition {number}' in rejection.message",
        "'timeout' in error.details().lower()",
        "str(error).endswith('closed')",
        "re.search('closed', error.message)",
    ],
)
def test_the_check_finds(source):
    assert reads_text(ast.parse(source, mode="eval").body)
