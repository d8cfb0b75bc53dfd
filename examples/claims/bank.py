"""Stands in for a bank. It confirms each transfer with a delivery that is signed as Standard Webhooks describes."""

import hmac
import json
import os
import time
from base64 import b64encode
from contextlib import closing
from decimal import Decimal
from http import HTTPStatus
from http.client import HTTPConnection

KEY = os.urandom(32)
SECRET = f"whsec_{b64encode(KEY).decode()}"


def transfer(iban: str, amount: Decimal, reference: str, idempotency_key: str) -> None:
    print(f"Paid {amount} to {iban[:4]}…", flush=True)
    if listener := os.environ.get("CLAIMS_PUBLIC_LISTENER"):
        booked = {"type": "transfer.booked", "data": {"reference": reference, "booking": f"B-{reference[-6:]}"}}
        deliver(listener, idempotency_key, json.dumps(booked))


def deliver(listener: str, id: str, body: str) -> None:
    timestamp = str(int(time.time()))
    signature = b64encode(hmac.digest(KEY, f"{id}.{timestamp}.{body}".encode(), "sha256")).decode()
    headers = {"webhook-id": id, "webhook-timestamp": timestamp, "webhook-signature": f"v1,{signature}"}
    with closing(HTTPConnection(listener)) as connection:
        connection.request("POST", "/webhooks/default/bank", body, headers)
        if (status := connection.getresponse().status) != HTTPStatus.OK:
            raise ConnectionError(f"the webhook has answered with {status}")
