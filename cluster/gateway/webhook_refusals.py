"""The deliveries that this node has not stored. They are only in its memory, and have nothing of a request."""

from collections import defaultdict
from typing import Final

from konik.api.pb.webhooks_pb2 import WebhookList, WebhookRefusal
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Code

REASONS_MAX: Final = 30
"""For each webhook. Unverified requests have far fewer reasons, so a flood displaces nothing."""


class WebhookRefusals:
    def __init__(self, node: str) -> None:
        self._node = node
        self._by_webhook = defaultdict[tuple[str, str], dict[str, WebhookRefusal]](dict)

    def note(self, tenant: str, name: str, status: int, reason: str) -> None:
        """The webhook must exist."""
        refusals = self._by_webhook[tenant, name]
        refusal = refusals[reason] = refusals.pop(reason, WebhookRefusal(node=self._node, status=status, reason=reason))
        refusal.count += 1
        refusal.latest_time.GetCurrentTime()
        if len(refusals) > REASONS_MAX:
            del refusals[next(iter(refusals))]

    def added_to(self, tenant: str, listed: Result) -> Result:
        """Completes an answer of ListWebhooks."""
        page = WebhookList.FromString(listed.body if listed.code is Code.OK else b"")
        for webhook in page.results:
            webhook.refusals.extend(reversed(self._by_webhook[tenant, webhook.name].values()))
        return ok(page.SerializeToString()) if page.results else listed
