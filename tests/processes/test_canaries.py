"""Tokens and masked values go through a real node, well and badly, and are in nothing that it tells."""

import ssl
import subprocess
import sys

import grpc
import pytest
from littlehorse.model import LHStatus
from littlehorse.workflow import WorkflowThread

from tests.processes.http_calls import SERVICE, post
from tests.processes.identity_provider import CLIENT
from tests.processes.metrics import read
from tests.processes.ports import FOREIGN, PLAIN, TOKENS, WEB, Ports
from tests.processes.published_client import PublishedClient

pytestmark = pytest.mark.slow

CANARY = "hunter2"


def secretive(wf: WorkflowThread) -> None:
    wf.declare_int("pin").masked().assign(wf.declare_str("password").masked().cast_to_int())


def answers_to_values(ports: Ports) -> list[object]:
    with PublishedClient(ports.addresses[TOKENS], **ports.settings(TOKENS)) as client:
        client.deploy("secretive", secretive)
        failed = client.ended(client.run("secretive", "fails", password=CANARY))
        assert failed.status == LHStatus.ERROR
        with pytest.raises(grpc.RpcError) as refused:
            client.run("secretive", pin=CANARY)
    return [failed, refused.value.details()]


def answers_to_a_token(ports: Ports, token: str) -> list[object]:
    shown = {"authorization": f"Bearer {token}"}
    trust = grpc.ssl_channel_credentials(ports.authority.root.read_bytes())
    with grpc.secure_channel(ports.addresses[FOREIGN], trust) as channel, pytest.raises(grpc.RpcError) as refused:
        channel.unary_unary(SERVICE + "Whoami")(b"", metadata=tuple(shown.items()))
    assert refused.value.code() is grpc.StatusCode.UNAUTHENTICATED
    tls = ssl.create_default_context(cafile=ports.authority.root)
    values = ({"str": CANARY}, {"int": CANARY}, {"double": CANARY}, [CANARY])
    runs = ({"wfSpecName": "secretive", "variables": {"password": value}} for value in values)
    return [refused.value.details(), *(post(ports.addresses[WEB[TOKENS]], "RunWf", run, shown, tls) for run in runs)]


def test_no_answer_log_line_metric_or_audit_record_has_a_token_or_a_masked_value(ports: Ports) -> None:
    (node,), token = ports.cluster.nodes, ports.provider.clients_token()
    answers = answers_to_values(ports)
    for shown in (token, token + CANARY, CANARY, f"{CANARY}.{CANARY}.{CANARY}"):
        answers += answers_to_a_token(ports, shown)
    audit = (sys.executable, "-m", "konik.sdk.cli", "audit", "-o", "json", "--server", ports.addresses[PLAIN])
    told = {
        "answers": str(answers),
        "metrics": str(read(ports.cluster, node)),
        "audit": subprocess.run(audit, check=True, capture_output=True, text=True).stdout,
        "log": node.log.read_text(),
    }
    assert CLIENT in told["audit"] and "UNAUTHENTICATED" in told["metrics"] and node.name in told["log"]
    secrets = (CANARY, *(part[:20] for part in token.split(".")))
    assert {where: text for where, text in told.items() if any(secret in text for secret in secrets)} == {}
