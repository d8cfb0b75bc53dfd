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


def at(document: Json, path: str) -> Json:
    """Returns the part at a dotted path, or None. A number selects an item of a list."""
    for name in path.split(".") if path else ():
        if isinstance(document, list):
            document = {str(index): item for index, item in enumerate(document)}
        document = document.get(name) if isinstance(document, dict) else None
    return document


def wants(route: WebhookRoute, document: Json, github_event: str) -> bool:
    """GitHub's `ping` is only for a route that names it."""
    when = {condition.path: condition.json for condition in route.when}
    if github_event == "ping" and GITHUB_EVENT not in when:
        return False
    found = {path: github_event if path == GITHUB_EVENT else at(document, path) for path in when}
    return all(isinstance(part, str | int) and json.dumps(part) == when[path] for path, part in found.items())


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
