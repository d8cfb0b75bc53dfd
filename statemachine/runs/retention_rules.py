"""Chooses a retention: an operator's override, or else the code's, the tenant's default, or the built-in one.

A run gets its retention when it finishes. `bulk_retention.py` applies a changed rule to earlier runs.
"""

from typing import Final

from konik.api.pb.retention_pb2 import Retention, RetentionRules
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.storage.tables import RETENTION_RULES, retention_rules_key

DEFAULT: Final = ""
"""The name under which the tenant's default is stored."""

_NO_RULES: Final = RetentionRules()


def choose(reader: Reader, name: str, declared: Retention) -> Retention:
    """Applies the tenant's rules to what a WfSpec declares. The result is shared, so do not change it."""
    key = retention_rules_key(reader.tenant)
    rules = reader.definition(RETENTION_RULES, key) or reader.plans.put(key, _NO_RULES)
    if rules is _NO_RULES or not version.RETENTION_RULES.is_active(reader.txn):
        return declared
    if name in rules.by_name:
        return rules.by_name[name]
    return rules.by_name[DEFAULT] if DEFAULT in rules.by_name and not is_specific(declared) else declared


def is_specific(retention: Retention) -> bool:
    """Returns whether it was chosen for its WfSpec. Otherwise an awaited child is deleted with its parent."""
    return retention.source in (Retention.CODE, Retention.OVERRIDE)
