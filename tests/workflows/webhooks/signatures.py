"""Signs a delivery with the library of the Standard Webhooks specification."""

import json
import time
from base64 import b64encode
from datetime import UTC, datetime

import standardwebhooks

from tests.workflows.webhooks.shop import payment

SECRET, OTHER = ("whsec_" + b64encode(bytes([number]) * 32).decode() for number in (1, 2))
BODY = json.dumps(payment("ä"), indent=1, ensure_ascii=False)


def standard(body=BODY, id="msg_1", age=0, secrets=(SECRET,)):
    seconds = int(time.time()) - age
    signatures = (
        standardwebhooks.Webhook(secret).sign(id, datetime.fromtimestamp(seconds, UTC), body) for secret in secrets
    )
    return {"webhook-id": id, "webhook-timestamp": str(seconds), "webhook-signature": " ".join(signatures)}
