"""Whatever JSON a tenant sends is refused as InvalidProgram, or runs and ends in an exit or a failure."""

import copy
import json
from random import Random

import pytest

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.linker.linking import DEPTH_MAX
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.session import ProgramFailed, Session
from tests.unit.statemachine.programs import cases
from tests.unit.statemachine.programs.harness import MODULE, only_the_promised_stack
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.memory import MemoryHost
from tests.unit.statemachine.programs.samples import ATTRIBUTES, CLASSES, FUNCTIONS, METHODS
from tests.unit.statemachine.programs.written_programs import EVERYDAY, PROGRAMS

DOCUMENT = {
    "classes": CLASSES
    | {
        "Item": CLASSES["Item"] | {"methods": {"__repr__": "f", "m": "f"}, "properties": {"p": "f"}},
        "Late": {
            "kind": "exception",
            "name": "Late",
            "mro": ["Late", "TaskException"],
            "failure": "late",
            "content": "int",
        },
    },
    "functions": {"f": {"parameters": ["_s", "_t"], "defaults": {"_t": 1}, "body": lower("return f'{_s.name}{_t}'")}},
    "variables": {"a": "any", "given": ["list", "int"]},
    "inputs": ["given"],
}
_ROW = ["keywords", "f", [["id", "o"], [["star", ["var", "a"]], None]], {"required": ["id"], "optional": ["b"]}]
_FIELDS = {"id": {"keywords": ["id"]}, "lines": {"keywords": ["b"], "default": ["list"]}}
_ERROR = ["let", ["var", "r"], ["exception", "ValueError", []]]
CALLS = [
    ["do", ["which", ["table function", "f"], ["g", "f"]]],
    ["assign", ["own attribute", _ERROR, "code"], ["var", "a"]],
    ["do", ["initialize exception", ["var", "r"], [["var", "b"]]]],
    ["try", [["do", ["model", "Order", _ROW, _FIELDS, "forbid"]]], [[[], None, []]], [], []],
    ["raise", ["var", "r"]],
]
"""The forms that `lower` does not write."""

ENGINE_FORMS = [
    ["at", 0],
    ["assign", ["var", "a"], ["list", ["output", "any"], ["caught"], ["index"], ["var", "given"], ["float", "nan"]]],
    ["advance", ["var", "b"], ["call", "iter", [["var", "a"]], {}], [["exit", 1]]],
    ["log", 20, ["var", "a"]],
    ["forget", "c"],
    ["raise", ["exception", "Late", [["function", "f", [["var", "b"]], {}]]], ["caught"]],
]
ATOMS = [
    *[None, True, 0, -1, 2**63, -(2**255), 2**300, 1e308, "", "\ud800", "\0", "x" * 300, [], {}, [[]], ["star", None]],
    *[["var", "a"], ["var", "b"], ["lambda", [], 1], ["class", "Color"], ["class", "Item"], ["break"], ["caught"]],
    *[["slice", 1, 2, 3], "__class__", "__globals__", "eval", "os.system", *CLASSES],
]
NAMES = sorted({*FUNCTIONS, *METHODS, *ATTRIBUTES})


def positions(node):
    for key in node if isinstance(node, dict) else range(len(node)):
        yield node, key
        if isinstance(node[key], list | dict):
            yield from positions(node[key])


def mutated(random, document):
    document = copy.deepcopy(document)
    for _ in range(random.randint(1, 2)):
        places = list(positions(document)) or [([None], 0)]
        (parent, key), (other, other_key) = random.choice(places), random.choice(places)
        if random.random() < 0.1:
            del parent[key]
        else:
            choices = [other[other_key], other[other_key], random.choice(ATOMS), random.choice(NAMES)]
            parent[key] = copy.deepcopy(random.choice(choices))
    return document


def run_twice(module, programs):
    host = MemoryHost()
    host.step_output, host.variables["given"] = VariableValue(json_obj='{"k":[1]}'), VariableValue(json_arr="[1]")
    host.failure = Failure(classes=["Late", "TaskException"], text="late", cause=Failure(text="why"))
    for program in programs * 2:
        session = Session(module, host)
        session.meter.refill(20_000)
        try:
            session.run(program, 0, ["a.py:1"])
        except ProgramFailed as failed:
            assert failed.failure.SerializeToString()
        session.commit()
    session.render("a", 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "count"), [(0, 700), *(pytest.param(seed, 15_000, marks=pytest.mark.fuzz) for seed in (1, 2, 3))]
)
def test_mutated_programs_and_modules(seed, count):
    random, sound, ran = Random(seed), link_module(json.dumps(DOCUMENT)), 0
    written = [[lower(source)] for source in (*PROGRAMS.strip().split("\n\n"), *EVERYDAY.strip().splitlines())]
    for setup, source in cases.generate(seed, count):
        *before, last = random.choice(
            [
                [lower(setup), lower(source)],
                [lower(setup), random.choice([ENGINE_FORMS, CALLS])],
                random.choice(written),
            ]
        )
        try:
            if random.random() < 0.1:
                module = link_module(json.dumps(mutated(random, DOCUMENT)))
            else:
                module, last = sound, mutated(random, last)
            programs = [module.statements(json.dumps(program)) for program in (*before, last)]
        except InvalidProgram:
            continue
        run_twice(module, programs)
        ran += 1
    assert ran > count / 10


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("[", "not valid JSON"),
        ("[" * 100_000, "nested too deeply"),
        ('[["do", ' + "9" * 5_000 + "]]", "more than 256 bits"),
        (json.dumps([["do", 1]] * 25_001), "more than 50,000 elements"),
        ('[["import", "os"]]', "'import' is not a kind of statement"),
        ('[["do", ["call", "eval", [], {}]]]', "no built-in function eval"),
        ('[["do", ["member", "Item", "x"]]]', "no class Item of the right kind"),
        ('[["assign", ["var", "a"]]]', "wrong number of elements"),
        ('[["break"]]', "outside a loop"),
        ('[["return", 1]]', "outside a function"),
        ('[["try", [["exit", 0]], [], [], []]]', "exit is inside"),
        (json.dumps(lower("-" * DEPTH_MAX + "1")), "more than 60 levels"),
    ],
    ids=lambda value: value[:24],
)
def test_a_refusal_names_its_cause(text, cause):
    with pytest.raises(InvalidProgram, match=cause):
        MODULE.statements(text)


NESTINGS = {
    "calls": lambda inner: ["call", "sorted", [["list", 1]], {"key": ["lambda", ["v"], inner]}],
    "keywords": lambda inner: ["call", "dict", [], {"k": inner}],
    "comprehensions": lambda inner: ["comprehension", "dict", [1, inner], [[["local", "v"], "a", []]]],
    "generators": lambda inner: [
        "call",
        "sum",
        [["comprehension", "generator", inner, [[["local", "v"], "a", []]]]],
        {},
    ],
    "fields": lambda inner: ["fstring", ["field", inner, "r", None]],
    "stars": lambda inner: ["list", ["star", inner]],
    "dicts": lambda inner: ["dict", [1, inner]],
}


@pytest.mark.parametrize("depth", [1, 14, 28])
@pytest.mark.parametrize("name", NESTINGS)
def test_deep_recursion_ends_at_the_nesting_limit(name, depth):
    body = ["function", "f", [], {}]
    for _ in range(min(depth, 19) if name == "generators" else depth):
        body = NESTINGS[name](body)
    with only_the_promised_stack():
        module = link_module(json.dumps({"functions": {"f": {"parameters": [], "body": [["return", body]]}}}))
        with pytest.raises(ProgramFailed, match="nesting limit"):
            Session(module, MemoryHost()).run(module.statements('[["do", ["function", "f", [], {}]]]'), 0)
