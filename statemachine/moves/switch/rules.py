"""The rule by which the live WfRuns of a WfSpec take a later version at the start of a round of a loop.

It is a definition, so every partition has it when its command is answered. Its version always exists.

A run in an inner loop switches at that loop's next round if the rest of the outer round is unchanged, or if only an
exception ends the inner loop. Otherwise it finishes the outer round.
"""

from functools import partial

from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import fingerprint_key
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import SWITCH_PLANS, SWITCH_RULES, switch_plan_key, switch_rule_key, wf_spec_key


def find(reader: Reader, name: str) -> SwitchRule | None:
    """Every round asks, so the cache also records that there is none. Do not change the rule."""
    key = switch_rule_key(reader.tenant, name)
    if (known := reader.plans.get(key)) is None:
        known = reader.definition(SWITCH_RULES, key) or reader.plans.put(key, False)
    return known if isinstance(known, SwitchRule) else None


def covering(reader: Reader, plan: Plan) -> SwitchRule | None:
    """Returns the rule that the WfRuns of this version follow, if any."""
    rule = find(reader, plan.name)
    if rule is None or not is_later(rule.wf_spec_id, plan.spec.id):
        return None
    return None if has_same_code(plan, target(reader, rule)) else rule


def target(reader: Reader, rule: SwitchRule) -> Plan:
    return reader.existing_plan(rule.wf_spec_id)


def repeated_by(reader: Reader, plan: Plan) -> SwitchRule | None:
    """Returns the rule if a rule for this version would ask for the same switches.

    A deploy of unchanged code makes the next version if, for example, the language version has risen.
    """
    if (rule := find(reader, plan.name)) is None:
        return None
    id, aim = plan.spec.id, rule.wf_spec_id
    is_same_or_next = id.major_version == aim.major_version and id.revision - aim.revision in (0, 1)
    return rule if is_same_or_next and has_same_code(plan, target(reader, rule)) else None


def has_same_code(one: Plan, other: Plan) -> bool:
    """A rollback copies a version. A switch to the copy would change nothing, and would cut a run's history."""
    return one.spec.id == other.spec.id or one.spec.fingerprint == other.spec.fingerprint != ""


def is_later(id: WfSpecId, other: WfSpecId) -> bool:
    return (id.major_version, id.revision) > (other.major_version, other.revision)


def on_registering(context: Context, spec: WfSpec) -> None:
    """Ends the rule if the new version is a rollback to code that was last current before the rule's version."""
    rule, plans = find(context, spec.id.name), partial(switch_plan_key, context.tenant, spec.id.name)
    # The new version ends all migrations, so only the rule's plans remain in use: those from its earlier versions.
    start, stop = (plans(rule.wf_spec_id), plans(rule.wf_spec_id, rule.wf_spec_id)) if rule else (plans(), plans())
    _remove_plans(context, plans(), start)
    _remove_plans(context, stop, keys.after(plans()))
    if rule is None:
        return
    restored = fingerprint_key(context, spec.id.name, spec.fingerprint)
    # The keys of earlier versions are greater. A rollback gives a made-up fingerprint to a version that had none.
    is_earlier = restored is not None and restored > wf_spec_key(context.tenant, rule.wf_spec_id)
    if is_earlier or spec.fingerprint.startswith("copy-of-"):
        context.remove(SWITCH_RULES, switch_rule_key(context.tenant, spec.id.name))


def on_deleting(context: Context, id: WfSpecId) -> None:
    """Ends the rule and the plans with their version, because other code can get those numbers."""
    _remove_plans(context, prefix := switch_plan_key(context.tenant, id.name, id), keys.after(prefix))
    if (rule := find(context, id.name)) is not None and rule.wf_spec_id == id:
        context.remove(SWITCH_RULES, switch_rule_key(context.tenant, id.name))


def _remove_plans(context: Context, start: bytes, stop: bytes) -> None:
    for key, _ in list(context.txn.scan(start, stop)):
        context.remove(SWITCH_PLANS, key)
