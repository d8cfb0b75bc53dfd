"""The one command of `examples/claims/`."""

import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from konik.bench.cluster import DEV_PORT_OFFSETS
from konik.sdk import SyncClient
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.http_calls import post

pytestmark = pytest.mark.slow

SCRIPT = Path(__file__).parents[2] / "examples" / "claims" / "run.py"


def deliveries(port):
    listed = post(
        f"127.0.0.1:{port + DEV_PORT_OFFSETS[2]}", "/konik.v1.Overview/ListWebhookDeliveries", {"name": "bank"}
    )
    return [delivery["caller"] for delivery in listed.json.get("results", ()) if delivery["state"] == "DELIVERED"]


def test_it_pays_a_claim_and_takes_its_cluster_down_at_ctrl_c(tmp_path):
    (port,), output = free_ports(1, DEV_PORT_OFFSETS), tmp_path / "output"
    command = [sys.executable, SCRIPT, "--port", str(port)]
    with output.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            eventually(lambda: "Assess P-1041" in output.read_text(), "a mail", why_not=output.read_text)
            with SyncClient(f"127.0.0.1:{port}") as client:
                for user in ("carol", "rita", "colin"):
                    form = client.form(eventually(lambda: client.inbox(title="ada").forms, "a form")[0].id)
                    client.answer(form.run, form.values or {"is_approved": True}, user, id=form.id)
            assert eventually(lambda: deliveries(port), "a confirmation", why_not=output.read_text) == ["webhook:bank"]
            assert "Paid 4186.90" in output.read_text()
        finally:
            process.send_signal(signal.SIGINT)
    assert process.returncode == 0 and "Traceback" not in output.read_text()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port))
