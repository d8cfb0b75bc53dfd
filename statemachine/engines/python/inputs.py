"""Compares two encodings of a workflow's inputs by the values that its module reads from them."""

import decimal
import json
from collections.abc import Mapping

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.context import Context
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.programs.values.kinds import DECIMAL_CONTEXT
from konik.statemachine.values import work


def reads_alike(context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]) -> bool:
    context.spend(work.PER_PART * work.json_elements(plan.spec.module))
    definitions, types = plan.programs.module.definitions, json.loads(plan.spec.module).get("variables", {})
    # The module's own codec would run default factories, which need a run.
    codec, meter = Codec(definitions.classes), Meter(language=definitions.language)

    def normal(name: str, value: VariableValue) -> VariableValue:
        declared = codec.link(types.get(name, "any"))
        return declared.encode(declared.decode(value, meter), meter)

    try:
        with decimal.localcontext(DECIMAL_CONTEXT):
            return all(normal(name, one) == normal(name, other) for name, (one, other) in pairs.items())
    except (Raised, LimitExceeded):
        return False
