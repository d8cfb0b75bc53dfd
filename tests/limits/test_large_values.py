"""Builder workflows that use a large document many times complete, as they did before work had a limit."""

import json
from random import Random

import pytest

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.expressions_pb2 import VariableMutation
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.sdk import task
from konik.sdk.builder import Workflow
from konik.statemachine.limits import VALUE_BYTES_MAX
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.mutate import apply_mutations
from konik.statemachine.values.text import json_text
from konik.testing import Cluster
from tests.unit.statemachine.values.conftest import DictScope

ROWS = [{"id": number, "sku": f"s{number}", "qty": number % 7, "ok": True} for number in range(10_000)]


@task
def price(row: dict) -> int:
    return 1


def assigns_fields(w):
    d = w.declare_json_obj("d")
    for number in range(300):
        d.with_json_path(f"$.f{number}").assign(number)
    w.complete(d.with_json_path("$.f299"))


def copies(w):
    d, copy = w.declare_json_obj("d"), w.declare_json_obj("copy")
    for _ in range(100):
        copy.assign(d)


def reads_in_a_loop(w):
    d, total = w.declare_json_obj("d"), w.declare_int("total", 0)
    w.do_while(total < 200, lambda _: total.assign(total + d.with_json_path("$.n")))


def starts_a_thread_for_each_item(w):
    def child(w):
        w.declare_int("n")
        w.execute("price", w.declare_json_obj("INPUT"))

    d = w.declare_json_obj("d")
    w.wait_for_threads(w.spawn_thread_for_each(d.with_json_path("$.some"), child, "t", {"n": d.with_json_path("$.n")}))


@pytest.mark.slow
@pytest.mark.parametrize("entrypoint", [assigns_fields, copies, reads_in_a_loop, starts_a_thread_for_each_item])
def test_many_uses_of_a_large_document_complete(entrypoint):
    document = {"rows": ROWS, "some": ROWS[:400], "n": 1}
    run = Cluster(Workflow("w", entrypoint), tasks=[price]).run_wf("w", {"d": document}).read()
    assert run.status == COMPLETED, run.thread_runs[0].error_message


PATHS = ["$.a", "$.a.b", "$.l[0]", "$.l[*]", "$.l[0].b", "$.l[1].b", "$['a','c']", "$.c.b", "$.c", "$.a.b.b", "$.<"]
CONTENTS = [
    {"int": 1},
    {"double": 1e21},
    {"json_obj": '{"b": {"b": 1e5}}'},
    {"json_obj": '{"b":' * 98 + "0" + "}" * 98},
    {"str": "<" * (VALUE_BYTES_MAX // 11)},
]


def random_mutation(chance):
    name, other = chance.choice(["de", "de", "de", "ed"])
    if chance.random() < 0.1:
        return VariableMutation(lhs_name=name, operation="ASSIGN", rhs_assignment={"variable_name": other})
    read = {"variable_name": chance.choice("de"), "json_path": chance.choice(PATHS)}
    right = read if chance.random() < 0.2 else {"literal_value": chance.choice(CONTENTS)}
    operation = "ADD" if chance.random() < 0.1 else "ASSIGN"
    return VariableMutation(
        lhs_name=name, lhs_json_path=chance.choice(PATHS), operation=operation, rhs_assignment=right
    )


def after(edges):
    """Returns the variables or the error. Each edge has its own scope, so edges share no parsed document."""
    variables = dict.fromkeys("de", VariableValue(json_obj='{"a":{"b":{}},"c":{},"l":[{},{}]}'))
    try:
        for mutations in edges:
            scope = DictScope(variables)
            variables = variables | apply_mutations(mutations, scope, lambda _: TypeDefinition(primitive_type=0), "")
    except EvaluationError as error:
        return str(error)
    return variables


@pytest.mark.slow
def test_the_mutations_of_one_edge_have_the_results_and_errors_of_separate_edges():
    outcomes = []
    for seed in range(300):
        chance = Random(seed)
        mutations = [random_mutation(chance) for _ in range(chance.randint(2, 8))]
        outcomes.append(after([mutations]))
        assert outcomes[-1] == after([[mutation] for mutation in mutations]), seed
    for expected in ("json_obj", "nested more than", "is longer than"):
        assert any(expected in str(outcome)[:200] for outcome in outcomes)


def test_a_transaction_parses_a_document_once(monkeypatch):
    parsed, parse = [], json_text.parse
    monkeypatch.setattr(json_text, "parse", lambda text: parsed.append(text) or parse(text))
    scope = DictScope({"d": VariableValue(json_obj=json.dumps({"n": 1})), "n": VariableValue(int=0)})
    read = VariableMutation(lhs_name="n", operation="ADD", rhs_assignment={"variable_name": "d", "json_path": "$.n"})
    change = VariableMutation(lhs_name="d", lhs_json_path="$.n", operation="ADD", literal_value={"int": 1})
    assert apply_mutations([read, change, change] * 3, scope, lambda _: None, "")["n"].int == 9
    assert len(parsed) == 1
