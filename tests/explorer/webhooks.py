"""A cluster whose events for a key arrive as deliveries of a webhook."""

import json

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest, PutWebhookRequest, WebhookDelivery
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WEBHOOK_DELIVERIES
from konik.testing.engine import Refused
from tests.explorer.clusters import OnePartition


class ByWebhook(OnePartition):
    def call(self, method, request, response=None):
        if method != "PutCorrelatedEvent" or not request.guid:
            return super().call(method, request, response)
        name = request.external_event_def_id.name
        routes = [{"event": name, "key": "key", "content": "content"}]
        super().call("PutWebhook", PutWebhookRequest(name=name, signature="standard", routes=routes))
        body = json.dumps({"key": request.key, "content": request.content.str}).encode()
        delivery = super().call(
            "DeliverWebhook", DeliverWebhookRequest(name=name, id=request.guid, body=body), WebhookDelivery
        )
        if (
            delivery.state == WebhookDelivery.FAILED
            and not delivery.is_repeated
            and "before the run" not in delivery.error
        ):
            # To the ledger, an incident is a refusal, whose id is used again.
            super().call("DeleteWfRun", DeleteWfRunRequest(id=delivery.id))
            raise Refused(refused(Code.ALREADY_EXISTS, delivery.error))
        return None

    def incidents(self):
        return [incident for incident in super().incidents() if not incident.wf_spec_name.startswith("webhook:")]

    def _settle(self):
        """A delivery waits exactly as long as a key has its event."""
        super()._settle()
        stored = self.home.view.items()
        parts = (
            raw
            for key, raw in stored
            if key[:1] == keys.WF_RUN and key[keys.end_of_wf_run(key) :] == keys.PART_WEBHOOK_DELIVERY
        )
        at_keys = b"".join(raw for key, raw in stored if key[:1] in (keys.CORRELATED_EVENT, keys.EVENT_QUEUE))
        for delivery in map(WEBHOOK_DELIVERIES.parse, parts):
            is_at_key = delivery.id.SerializeToString() in at_keys
            assert is_at_key == (delivery.state == WebhookDelivery.WAITING or "still waits" in delivery.error), delivery
