"""Compiles two versions of a workflow, compares their loops and summarises the verdict."""

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.moves.analysis.rounds.comparison import compare
from konik.statemachine.plan.compiled import Plan
from tests.migrations.cluster import compiled
from tests.unit.statemachine.moves.rounds.edits import EDITS


def plan_of(source):
    return planned(compiled(source).compile())


def planned(request):
    fields = ("thread_specs", "entrypoint_thread_name", "module", "sources")
    return Plan(WfSpec(**{name: getattr(request, name) for name in fields}))


def summary(verdict):
    if (carry := verdict.carry) is None:
        return {"stays"}
    variables = {f"{each.kind} {each.name}" for each in carry.variables}
    return variables | {each.consent for each in carry.consents} | ({"early"} if carry.waits else set())


COMPILE = """
import json, linecache, sys, types
for number, source in enumerate(json.load(sys.stdin)):
    file = f"{number}/flows.py"
    linecache.cache[file] = (len(source), None, source.splitlines(keepends=True), file)
    sys.modules["flows"] = module = types.ModuleType("flows")
    exec(compile(source, file, "exec"), vars(module))
    print(module.flow.compile().SerializeToString().hex())
"""


def compared(name):
    return compare(*(plan_of(EDITS[name].source(is_new)) for is_new in (False, True)))
