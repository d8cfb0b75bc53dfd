"""`Webhook`, which turns another system's signed deliveries into an event."""

import json
from collections.abc import Mapping
from typing import Any, Literal

from konik.api.pb.webhooks_pb2 import WebhookRoute
from konik.api.programs.webhook_routes import GITHUB_EVENT, SIGNATURES
from konik.sdk.errors import TaskSignatureError, WorkflowError
from konik.sdk.language.primitives import Event, Request
from konik.sdk.values import schema


class Webhook:
    """An address at which signed deliveries become an event. It is registered with the workflows that use the event.

    `key` and `content` are paths into the JSON body, such as `data.object.id`. The content is the whole body by
    default. `when` has the value that a delivery must have at each path. Webhooks with one name share their address.
    """

    def __init__(
        self,
        name: str,
        event: Event[Any],
        *,
        signature: Literal["standard", "stripe", "github"],
        key: str,
        when: Mapping[str, str | int | bool] | None = None,
        content: str | None = None,
    ) -> None:
        when = {GITHUB_EVENT if path.lower() == "x-github-event" else path: when[path] for path in when} if when else {}
        has_scalars = all(isinstance(value, str | int) for value in when.values())
        needs = {
            "an Event, such as Event('paid', Payment)": isinstance(event, Event) and not isinstance(event, Request),
            f"one of the signatures {', '.join(SIGNATURES)}": signature in SIGNATURES,
            "paths such as 'data.id'": key and isinstance(key, str) and isinstance(content or "", str),
            "one string, integer or boolean for each path of `when`": has_scalars,
            f"signature='github' to read {GITHUB_EVENT}": signature == "github" or GITHUB_EVENT not in when,
        }
        if unmet := [need for need, is_met in needs.items() if not is_met]:
            raise WorkflowError(f"the webhook {name} needs {unmet[0]}")
        self.name = name
        self.event = event
        self.signature = signature
        self._paths = WebhookRoute(event=event.name, key=key, content=content)
        for path in sorted(when):
            self._paths.when.add(path=path, json=json.dumps(when[path]))
        event._webhooks.append(self)  # pyright: ignore[reportPrivateUsage]

    def _route(self) -> WebhookRoute:
        """Reads the event's class, which may name one that is defined after the webhook. Raises WorkflowError."""
        try:
            holds_envelope = schema.holds_envelope(self.event.content)
            route = WebhookRoute(is_masked=schema.is_masked(self.event.content))
        except TaskSignatureError as error:
            raise WorkflowError(f"the webhook {self.name}: {error}") from None
        if holds_envelope:
            raise WorkflowError(
                f"the webhook {self.name} gets plain JSON, so its event cannot be Sealed, Stored or a File"
            )
        route.MergeFrom(self._paths)
        return route
