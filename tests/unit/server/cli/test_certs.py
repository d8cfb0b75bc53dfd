"""The development authority: what its certificates are good for, and what it refuses to make."""

import ssl
from pathlib import Path

import pytest

from konik.server.cli.certs import issue_for_client, issue_for_node


def shakes_hands(server: ssl.SSLContext, client: ssl.SSLContext, host: str) -> None:
    """Raises SSLError if one of the two does not trust the other."""
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [
        client.wrap_bio(to_client, to_server, server_hostname=host),
        server.wrap_bio(to_server, to_client, server_side=True),
    ]
    for _ in range(3):
        for end in ends:
            try:
                end.do_handshake()
            except ssl.SSLWantReadError:
                pass


def context(protocol: ssl._SSLMethod, authority: Path, certificate: Path, key: Path) -> ssl.SSLContext:
    made = ssl.SSLContext(protocol)
    made.verify_mode = ssl.CERT_REQUIRED
    made.verify_flags |= ssl.VERIFY_X509_STRICT
    made.load_cert_chain(certificate, key)
    made.load_verify_locations(authority)
    return made


def test_a_client_and_a_node_trust_each_other_also_when_the_node_has_a_new_certificate(tmp_path: Path) -> None:
    own = issue_for_client(tmp_path, "billing")
    client = context(ssl.PROTOCOL_TLS_CLIENT, own / "ca.pem", own / "certificate.pem", own / "key.pem")
    for _ in range(2):
        node = issue_for_node(tmp_path, "konik-1", ["konik-1.example.org", "10.0.0.1"])
        files = (node / "clients-ca.pem", node / "server.pem", node / "server.key")
        server = context(ssl.PROTOCOL_TLS_SERVER, *files)
        for host in ("konik-1.example.org", "10.0.0.1", "localhost"):
            shakes_hands(server, client, host)
        with pytest.raises(ssl.SSLCertVerificationError):
            shakes_hands(server, client, "konik-2.example.org")


def test_a_node_cannot_come_in_as_a_client_nor_a_client_as_a_node(tmp_path: Path) -> None:
    node, own = issue_for_node(tmp_path, "konik-1", ["localhost"]), issue_for_client(tmp_path, "konik-1")
    for_clients = context(ssl.PROTOCOL_TLS_SERVER, node / "clients-ca.pem", node / "server.pem", node / "server.key")
    for_nodes = context(ssl.PROTOCOL_TLS_SERVER, node / "nodes-ca.pem", node / "node.pem", node / "node.key")
    as_server = context(ssl.PROTOCOL_TLS_CLIENT, own / "ca.pem", node / "server.pem", node / "server.key")
    as_client = context(ssl.PROTOCOL_TLS_CLIENT, node / "nodes-ca.pem", own / "certificate.pem", own / "key.pem")
    with pytest.raises(ssl.SSLCertVerificationError):
        shakes_hands(for_clients, as_server, "localhost")
    with pytest.raises(ssl.SSLCertVerificationError):
        shakes_hands(for_nodes, as_client, "konik-1")


def test_keys_are_for_their_owner_alone(tmp_path: Path) -> None:
    issue_for_node(tmp_path, "konik-1", [])
    issue_for_client(tmp_path, "billing")
    keys = [file for file in tmp_path.rglob("*") if file.is_file() and b"PRIVATE" in file.read_bytes()]
    assert len(keys) == 5
    assert {file.stat().st_mode & 0o777 for file in keys} == {0o600}


@pytest.mark.parametrize("name", ["", "../x", "a/b", ".", "x" * 65])
def test_a_name_that_no_certificate_or_directory_can_have_is_refused(tmp_path: Path, name: str) -> None:
    with pytest.raises(ValueError, match="cannot be the name of a client here"):
        issue_for_client(tmp_path, name)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("node", "host"), [("a/b", "localhost"), ("konik-1", "käse")])
def test_a_node_that_cannot_be_is_refused(tmp_path: Path, node: str, host: str) -> None:
    with pytest.raises(ValueError, match="is not a valid node id|is not a host name"):
        issue_for_node(tmp_path, node, [host])
    assert list(tmp_path.iterdir()) == []
