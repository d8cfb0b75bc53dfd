"""A guest on real nodes: through a failover, and without a trace of the link."""

from base64 import b32decode

import pytest

from konik.sdk import SyncClient
from konik.sdk.client.changes import KINDS
from konik.statemachine.meta import signatures
from tests.compressed import frames_in
from tests.console.clusters import working
from tests.polling import SECONDS_MAX, eventually
from tests.processes.fork_server import run_konik
from tests.processes.guests import keep_link, links, send
from tests.workflows.guests.harness import ADDRESS, onboard

pytestmark = pytest.mark.slow

NAME = "Lovelace Engines Ltd"


def test_a_link_outlasts_a_failover_and_is_in_no_log_history_export_or_change(tmp_path):
    def konik(*words):
        ran = run_konik(*words, "--server", cluster.leader().client, timeout=SECONDS_MAX)
        assert ran.returncode == 0, ran.stderr
        return ran.stdout

    options = {"has_public": True, "log_level": "debug", "checkpoint_seconds": 0.2}
    with (
        working(tmp_path / "nodes", 3, [onboard], [keep_link], **options) as cluster,
        SyncClient(cluster.addresses) as client,
    ):
        client.subscribe("all", KINDS.values())
        run = client.start(onboard.options(id="supplier-7"), ADDRESS)
        base, _, token = links.get(timeout=SECONDS_MAX).partition("#")
        assert base == f"http://{cluster.public['node-1']}/guest/"
        leader = cluster.leader()
        assert send(cluster.public[leader.name], token, "draft", name=NAME) == 204
        leader.kill()
        survivor = cluster.public[cluster.running[0].name]
        assert send(survivor, token[:-8], "answer") == 401
        assert [send(survivor, token, "answer") for _ in range(2)] == [204, 204]
        assert (run.result(SECONDS_MAX).name, run.result().user) == (NAME, ADDRESS)

        eventually(lambda: "AnswerGuestForm" in konik("audit", "-o", "json"), "the answer is audited")
        konik("record", "supplier-7", tmp_path / "recording.json")
        konik("form", "export", "--to", tmp_path / "answers.jsonl")
        shown = {
            "history": konik("show", "supplier-7") + konik("show", "supplier-7", "-o", "json"),
            "recording": (tmp_path / "recording.json").read_text(),
            "export": (tmp_path / "answers.jsonl").read_text(),
            "changes": str([(change.record, change.action) for change in client.changes("all", follow=False)]),
        }
        audit = konik("audit", "-o", "json")
    assert f"the guest {ADDRESS}" in " ".join(shown["history"].split())
    assert all(ADDRESS in text for text in shown.values()) and ADDRESS not in audit
    files = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert sum(NAME.encode() in content for path, content in files.items() if "nodes" in path.parts) >= 3, "Raft logs"
    blocks = {f"{path}, opened": b"".join(frames_in(content)) for path, content in files.items()}
    assert any(NAME.encode() in content for content in blocks.values()), "the state"
    signature = b32decode(token[:32], casefold=True)[: signatures.BYTES]
    traces = (token[:24].encode(), signature, signature.hex().encode())
    everything = files | blocks | {name: text.encode() for name, text in (*shown.items(), ("audit", audit))}
    assert [name for name, content in everything.items() if any(trace in content for trace in traces)] == []
