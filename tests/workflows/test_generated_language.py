"""The comparisons with CPython generate every entry of the compiler's and the evaluator's tables."""

import ast
import json

import pytest

from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_block, parse_functions
from konik.sdk.compiler.constructs.python import blocks, calls, operators
from konik.sdk.compiler.library import operations as library_operations
from konik.sdk.compiler.translation import translator
from konik.sdk.resources.modules import LANGUAGE
from konik.statemachine.programs.library.attributes import TYPES
from konik.statemachine.programs.library.tables import LIBRARIES
from konik.statemachine.programs.linker import linking
from tests.workflows.generated import branches, operations, writer
from tests.workflows.python import module_of

LIBRARY = LIBRARIES[LANGUAGE]
FUNCTIONS = LIBRARY.functions.keys() - {
    "konik.answered",
    "konik.is_guest_answer",
    "konik.comments",
    "konik.started_by",
    "konik.has_own",
    "konik.is_validated",
    "konik.keep_answers",
}
"""The explorer generates those of forms. test_reflection.py and test_validation.py have the other two."""


@pytest.fixture(scope="module")
def texts():
    return [
        *(operations.written(seed)[0] for seed in range(operations.PROGRAMS)),
        *map(branches.with_arguments, range(len(branches.STARTS))),
    ]


def test_every_kind_of_syntax_and_every_name_is_written(texts):
    workflows = [ast.parse(each[each.rindex("@workflow") :]) for each in (*texts, *map(writer.written, range(30)))]
    nodes = [node for each in workflows for statement in each.body[0].body for node in ast.walk(statement)]
    syntax = {*translator.statement.registry, *translator._expression.registry, *ast.pattern.__subclasses__()}
    syntax |= {*operators.BINARY, *operators._UNARY, *operators._COMPARISONS}
    syntax -= {ast.Yield}  # It cannot stand in a workflow itself. test_context_managers.py has it.
    assert {each for each in syntax if each.__module__ == "ast"} - set(map(type, nodes)) == set()
    # The explorer covers Konik's own functions.
    constructs = [
        each.__name__ for each in (*calls._INTRINSICS, *blocks._MANAGERS) if "konik" not in str(each.__module__)
    ]
    inner = {operation.__name__ for operation in library_operations.ALL}  # Only the SDK's workflow code names them.
    names = {each.rpartition(".")[2] for each in (*FUNCTIONS, *LIBRARY.methods, *LIBRARY.attributes, *constructs)}
    names -= inner | {"getattr", "hasattr", "print"}  # See FUNCTIONS. test_ported_code.py reads the lines of `print`.
    names -= {"exc_info", "format_exc", "print_exc"}  # test_logs.py reads their lines.
    assert names - {getattr(node, "attr", getattr(node, "id", "")) for node in nodes} == set()


def name_of(node):
    match node:
        case tree.BuiltInCall(name):
            return f"{name}()"
        case tree.MethodCall(_, name):
            return f".{name}()"
        case tree.Attribute(_, name):
            return f".{name}"


@pytest.mark.slow
def test_every_form_and_operation_of_the_evaluator_is_compiled(texts):
    """The compiler may compute what is written, so that it never reaches the evaluator."""
    code = []
    for module in map(module_of, texts):
        request = (getattr(module, "flow", None) or module.listed).compile()
        programs = (node.nop.program for thread in request.thread_specs.values() for node in thread.nodes.values())
        code += [parse_functions(json.loads(request.module)), *map(parse_block, programs)]
    wanted = {f"{each}()" for each in FUNCTIONS} | {f".{each}()" for each in LIBRARY.methods}
    assert (wanted | {f".{each}" for each in LIBRARY.attributes}) - set(map(name_of, walker.walk(code))) == set()
    tags = {each.__struct_config__.tag for each in walker.walk(code)}
    tables = (linking.EXPRESSIONS, linking.TARGETS, linking.STATEMENTS)
    assert {form for each in tables for form in each.linkers[LANGUAGE]} - tags == set()
    assert TYPES.keys() - {name for each in walker.find(code, tree.IsInstance) for name in each.classes} == set()
