"""When the certificates of a node end, as Prometheus gets to read it."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

from konik.cluster.config import Config, load
from konik.cluster.operations.certificates import Expiry
from konik.server.pki.ca import YEAR, issue_for_node


def node_with_certificates(directory: Path) -> Config:
    files = issue_for_node(directory, "n1", [])
    tls = {"ca": files / "nodes-ca.pem", "certificate": files / "node.pem", "key": files / "node.key"}
    listener = {"listen": "127.0.0.1:2", "certificate": files / "server.pem", "key": files / "server.key"}
    listener["client_ca"] = files / "clients-ca.pem"
    members = {"n1": {"peer": "127.0.0.1:1", "client": "127.0.0.1:2"}}
    listeners = {"clients": listener}
    return load(cluster_id="c", node="n1", data_dir=directory, members=members, tls=tls, listeners=listeners)


def ends(expiry: Expiry) -> dict[str, datetime]:
    found = expiry.figures()["certificate_expires_timestamp_seconds"]
    assert found.labels == ("file",)
    return {Path(file).name: datetime.fromtimestamp(value, UTC) for (file,), value in found.values.items()}


def test_each_certificate_that_a_node_shows_or_trusts_says_when_it_ends(tmp_path: Path) -> None:
    found, now = ends(Expiry(node_with_certificates(tmp_path))), datetime.now(UTC)
    assert found.keys() == {"node.pem", "nodes-ca.pem", "server.pem", "clients-ca.pem"}
    assert abs(found["server.pem"] - now - YEAR) < timedelta(hours=1)
    assert found["clients-ca.pem"] - now > 9 * YEAR


def test_a_certificate_that_was_renewed_is_read_anew_and_one_that_is_gone_left_out(tmp_path: Path) -> None:
    config = node_with_certificates(tmp_path)
    assert config.tls is not None
    expiry, file = Expiry(config), config.tls.certificate
    before = ends(expiry)
    file.write_bytes(config.tls.ca.read_bytes())
    assert ends(expiry)["node.pem"] > before["node.pem"]
    file.write_text("nothing")
    assert ends(expiry).keys() == before.keys() - {"node.pem"}
    file.unlink()
    assert ends(expiry).keys() == before.keys() - {"node.pem"}
