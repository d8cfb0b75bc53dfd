"""The rules of a webhook's routes, which the SDK, the listener and the state machine share."""

import json
from collections.abc import Sequence
from itertools import combinations
from typing import Final

from konik.api.pb.webhooks_pb2 import WebhookRoute
from konik.api.programs.tree import Json

SIGNATURES: Final = ("standard", "stripe", "github")
GITHUB_EVENT: Final = "X-GitHub-Event"
PATH: Final = "/webhooks/{tenant}/{name}"
STRIPE_MODE_PATHS: Final = ("livemode", "account")
"""What `is_unasked_test` reads."""


def at(document: Json, path: str) -> Json:
    """Returns the part at a dotted path, or None. A number selects an item of a list."""
    for name in path.split(".") if path else ():
        document = part_of(document, name)
    return document


def part_of(document: Json, name: str) -> Json:
    """Takes one step of a path."""
    if isinstance(document, list) and name.isascii() and name.isdigit() and int(name) < len(document):
        return document[int(name)]
    return document.get(name) if isinstance(document, dict) else None


def wants(route: WebhookRoute, document: Json, github_event: str) -> bool:
    """GitHub's `ping` is only for a route that names it."""
    for condition in route.when:
        part = github_event if condition.path == GITHUB_EVENT else at(document, condition.path)
        is_short = isinstance(part, int) or (isinstance(part, str) and len(part) < len(condition.json))
        if not is_short or json.dumps(part) != condition.json:
            return False
    return github_event != "ping" or any(condition.path == GITHUB_EVENT for condition in route.when)


def is_unasked_test(route: WebhookRoute, document: Json) -> bool:
    """Whether a connected account of Stripe made the event in test mode, and the route does not name `livemode`.

    Stripe sends such events to the live endpoint too, with its secret. An account's own test events go elsewhere.
    """
    livemode, account = (at(document, path) for path in STRIPE_MODE_PATHS)
    names_mode = any(condition.path.rpartition(".")[2] == "livemode" for condition in route.when)
    return livemode is False and isinstance(account, str) and not names_mode


def overlap(routes: Sequence[WebhookRoute]) -> str | None:
    """Says which two routes could match one delivery, if any."""
    for first, second in combinations(routes, 2):
        when = {condition.path: condition.json for condition in first.when}
        if all(when.get(condition.path, condition.json) == condition.json for condition in second.when):
            return (
                f"one delivery could match its routes to {first.event} and to {second.event}. "
                "Give their `when` different values for one path"
            )
    return None
