"""For a rule of version 4, `apply` gets the results and the costs that Konik 0.4.0 gets."""

import json
import subprocess
import sys

import pytest

from konik.statemachine.moves.switch import plans as switch_plans
from konik.statemachine.version.released.rounds import comparison as released
from tests.releases.history import release
from tests.samples import fuzzed
from tests.unit.statemachine.moves.rounds.edits import EDITS
from tests.unit.statemachine.moves.rounds.plans import COMPILE, plan_of

COMPARE = """
import importlib, sys
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.plan.compiled import Plan

compare = importlib.import_module(f"konik.statemachine.{sys.argv[1]}.rounds.comparison").compare
fields = "thread_specs", "entrypoint_thread_name", "module", "sources"
requests = (PutWfSpecRequest.FromString(bytes.fromhex(line)) for line in sys.stdin)
active = [4] if sys.argv[1] == "version.released" else []
plans = (Plan(WfSpec(**{name: getattr(each, name) for name in fields}), *active) for each in requests)
for pair in zip(plans, plans):
    for old, new in (pair, pair[::-1]):
        for pinned in ((), old.entrypoint.variables):
            found = compare(old, new, frozenset(pinned))
            print(found.cost, found.obstacles, found.notes, list(found.loops))
            for it in filter(None, (each.carry for each in found.loops.values())):
                print(it.target, [each[:5] for each in it.variables], it.unbound, it.renamed, it.inputs, it.waits)
                print(it.setup.program, it.setup.places, it.setup.originals, it.notes, it.consents, it.starting)
"""


@pytest.mark.slow
@pytest.mark.parametrize("stride", [4, *fuzzed(1)])
def test_every_edit_and_its_reversal_with_and_without_set_variables(stride):
    old = release("a70f04fc")

    def output(python, *arguments, given):
        return subprocess.check_output([python, "-c", *arguments], input=given, text=True, cwd=old.directory)

    sources = [edit.source(is_new) for edit in list(EDITS.values())[::stride] for is_new in (False, True)]
    specs = output(old.python, COMPILE, given=json.dumps(sources))
    ours = output(sys.executable, COMPARE, "version.released", given=specs)
    theirs = output(old.python, COMPARE, "plan", given=specs)
    assert ours.splitlines() == theirs.splitlines()


@pytest.mark.slow
@pytest.mark.sampled(20)
@pytest.mark.parametrize("name", EDITS)
def test_a_switch_that_version_4_allows_needs_at_most_a_consent(name):
    plans = [plan_of(EDITS[name].source(is_new)) for is_new in (False, True)]
    for old, new in (plans, plans[::-1]):
        allowed = {head: each.carry.target for head, each in released.compare(old, new).loops.items() if each.carry}
        loops = switch_plans.compare(old, new).loops
        assert {head: loops[head].obstacles or loops[head].carry.target for head in allowed} == allowed
