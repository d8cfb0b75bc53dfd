"""Records what a language version does: its operations, and the results, fuel and stored bytes of many programs.

    python -m tests.unit.statemachine.programs.recording    # records the newest version, once, when it is released

A recording holds the programs themselves, so later changes of the generators or of the compiler do not affect it. Of
all generated cases it keeps those that take a branch of the evaluator which few earlier cases took.
"""

import ast
import collections
import json
import lzma
import sys
from pathlib import Path
from random import Random

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import to_value
from konik.statemachine import programs
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.library.attributes import TYPES, TYPES_SINCE
from konik.statemachine.programs.library.tables import LIBRARIES
from konik.statemachine.programs.linker.linking import EXPRESSIONS, STATEMENTS, TARGETS
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.session import ProgramFailed, Session
from tests.earlier_versions import with_language
from tests.unit.statemachine.programs import cases
from tests.unit.statemachine.programs.fingerprint import digest
from tests.unit.statemachine.programs.harness import MODULE_TEXT
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.memory import MemoryHost
from tests.unit.statemachine.programs.written_programs import EVERYDAY, PROGRAMS
from tests.unit.values import library_samples, type_samples
from tests.unit.values.trips import Program, stored

DIRECTORY = Path(__file__).with_name("languages")
CASES_PER_BRANCH = 2
RANDOM_CASES = 25_000

HANDWRITTEN = """
r = [random.random(), random.uniform(1, 2), random.randint(1, 6), random.randrange(0, 9, 2), random.choice('ab')]
a = list(range(9)); random.shuffle(a); r = random.sample(a, k=3), uuid.uuid4()
r = time.time(), datetime.datetime.now(datetime.UTC), konik.run_id()
r = dict.fromkeys('aba', 0), bytes.fromhex('be ef')
bytes.fromhex('bx')
a = {i: str(i) * 30 for i in range(300)}; del a[7]; a[300] = 1; b = iter(a.items()); r = next(b); r = next(b); del a
a = list(range(3000)); a.pop(); a.pop(0); a.append(1); a[5] = 2; r = a[1500]; a.insert(3, 0)
raise KeyError('k', 1) from ValueError('cause')
'a' * 10**12
2**300
"""


def operations(language):
    """Lists everything that a program can name."""
    library = LIBRARIES[language]
    return sorted(
        [
            *(f"function {name} {_keywords(each)}" for name, each in library.functions.items()),
            *(
                f"method {cls.__name__}.{name} {_keywords(each)}"
                for name, by_class in library.methods.items()
                for cls, each in by_class.items()
            ),
            *(f"attribute {cls.__name__}.{name}" for name, getters in library.attributes.items() for cls in getters),
            *(f"class {name}" for name in TYPES if name not in TYPES_SINCE or TYPES_SINCE[name].is_in(language)),
            *(f"expression {name}" for name in EXPRESSIONS.linkers[language]),
            *(f"statement {name}" for name in STATEMENTS.linkers[language]),
            *(f"target {name}" for name in TARGETS.linkers[language]),
        ]
    )


def _keywords(operation):
    return "*" if operation.keywords is None else sorted(operation.keywords)


def observe(module, case):
    """Runs each program of the case in a session of its own. Returns its outcome, its fuel and the heap's digest."""
    host, seen = MemoryHost(), []
    host.step_output = VariableValue.FromString(bytes.fromhex(case.get("output", "")))
    host.failure = Failure.FromString(bytes.fromhex(case.get("failure", "")))
    for program in case["programs"]:
        session = Session(module, host)
        try:
            if program[:1] == ["encode"]:
                value = session.evaluate(module.expression(json.dumps(program)), 0)
                outcome = digest(value.SerializeToString(deterministic=True))
            else:
                outcome = session.run(module.statements(json.dumps(program)), 0)
        except ProgramFailed as failed:
            outcome = f"{failed.failure.message[:80]} {digest(failed.failure.SerializeToString(deterministic=True))}"
        except InvalidProgram as error:
            outcome = str(error)
        except AttributeError:  # A bug of a released version. Its transaction fails, on every replica alike.
            return [*seen, "internal error"]
        session.commit()
        logs = [line.text for line in session.logs]
        seen.append([outcome, session.meter.used, digest((sorted(host.cells.items()), logs))])
    return seen


def _computations():
    blocks = [*PROGRAMS.strip().split("\n\n"), *HANDWRITTEN.strip().splitlines()]
    written = [[ast.unparse(node) for node in ast.parse(each).body] for each in blocks]
    everyday = [[f"r = {each}"] for each in EVERYDAY.strip().splitlines()]
    for sources in [*written, *everyday, *cases.generate(7, RANDOM_CASES)]:
        yield MODULE_TEXT, {"programs": [lower(source) for source in sources]}
    for text in ("'k'", "3", "plain", ""):
        failure = Failure(classes=["KeyError", "TaskFailed"], text=text, cause=Failure(classes=["TaskException"]))
        uses = ["r = str(e)", "r = e.args", "r = e.__cause__.content, e.__cause__.name", "raise e from None"]
        listed = [[["assign", ["var", "e"], ["caught"]], ["log", 20, "caught"]], *map(lower, uses)]
        yield MODULE_TEXT, {"failure": failure.SerializeToString().hex(), "programs": listed}


def _conversions():
    """Decodes, encodes and validates each sample as its own type and as others, whole and with parts replaced."""
    samples = [*type_samples.VALUES, *((type(each), each) for each in library_samples.VALUES)]
    messages = [stored(to_value(value, annotation)) for annotation, value in samples]
    chance, a = Random(1), ["var", "a"]
    for (annotation, _), own in zip(samples, messages, strict=True):
        program = Program(annotation)
        described, module = program.description, json.dumps({"classes": program.table})
        for message in [own, *_damaged(own), *(messages[int(chance.random() * len(messages))] for _ in range(12))]:
            for read_as in (described, "any"):
                listed = [[["assign", a, ["output", read_as]]], ["encode", a, described], ["encode", a, "any"]]
                listed += [lower("r = a.model_dump(mode='json')")] * ("pydantic" in module)
                yield module, {"output": message.SerializeToString().hex(), "programs": listed}
    for annotation, _ in samples:
        program = Program(annotation)
        fields = [{"name": "x", "type": program.description}]
        model = {"kind": "record", "name": "Model", "library": "pydantic", "fields": fields}
        module = json.dumps({"classes": {**json.loads(MODULE_TEXT)["classes"], **program.table, "Model": model}})
        for value in cases.VALUES:
            build = [["assign", ["var", "r"], ["new", "Model", {"x": a}]]]
            yield module, {"programs": [lower(f"a = {value}"), build]}


def _damaged(message):
    if (case := message.WhichOneof("value")) in ("json_obj", "json_arr"):
        document = json.loads(getattr(message, case))
        for key in list(document if case == "json_obj" else range(len(document)))[:4]:
            for part in (None, 1, 1.5, True, "x"):
                changed = json.loads(getattr(message, case))
                changed[key] = part
                yield type(message)(**{case: json.dumps(changed)})


def _with_branches(action, *arguments):
    """Returns the result of the call, and the pairs of consecutive lines that it ran in the evaluator."""
    root, branches = str(Path(programs.__file__).parent), set()

    def on_call(frame, event, argument):
        if not frame.f_code.co_filename.startswith(root):
            return None
        previous = 0

        def on_line(frame, event, argument):
            nonlocal previous
            branches.add((frame.f_code.co_filename, previous, frame.f_lineno))
            previous = frame.f_lineno
            return on_line

        return on_line

    sys.settrace(on_call)
    try:
        return action(*arguments), branches
    finally:
        sys.settrace(None)


def record(language):
    taken, linked, kept = collections.Counter(), {}, collections.defaultdict(list)
    for number, (text, case) in enumerate(each for source in (_computations(), _conversions()) for each in source):
        text = with_language(text, language)
        if text not in linked:
            linked[text] = link_module(text)
        seen, branches = _with_branches(observe, linked[text], case)
        # Operations that one function implements, such as `upper` and `lower`, differ only by their names.
        branches |= {(name, seen[-1][0] == 0) for name in _called(case["programs"][-1])}
        if any(taken[branch] < CASES_PER_BRANCH for branch in branches):
            taken.update(branches)
            kept[text].append(case | {"seen": seen})
        if number % 2_000 == 0:
            print(f"{number:,} cases tried, {sum(map(len, kept.values())):,} kept", file=sys.stderr)
    recording = {"operations": operations(language), "cases": kept}
    (DIRECTORY / f"{language}.json.xz").write_bytes(lzma.compress(json.dumps(recording).encode()))


def _called(code):
    match code:
        case ["call" | "binary" | "inplace" | "compare" | "unary", str(name), *_]:
            yield code[0], name
        case ["method" | "attribute", _, str(name), *_]:
            yield code[0], name
    for part in code if isinstance(code, list) else ():
        yield from _called(part)


def recorded(language):
    return json.loads(lzma.decompress((DIRECTORY / f"{language}.json.xz").read_bytes()))


if __name__ == "__main__":
    record(LANGUAGES[-1])
