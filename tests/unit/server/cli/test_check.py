"""`konik check` finds what would stop a node, and the node accepts the TLS files that the check accepts."""

from functools import cache
from itertools import product
from types import SimpleNamespace

import grpc
import psutil
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa

from konik.cluster.config import load
from konik.cluster.data_directory import LOG_DIRECTORY, make_data_directory
from konik.cluster.journal.identity import DirectoryLock
from konik.cluster.partitions import layout
from konik.sdk import from_environment
from konik.sdk.errors import SettingError
from konik.server.auth.callers import Listener, by_certificate
from konik.server.auth.certificates import Certificates
from konik.server.cli import check
from konik.server.cli.check import findings
from tests.ports import free_ports
from tests.samples import sample
from tests.security.forgery import CALLS, SERVES, Certificate
from tests.security.provider import mock_provider, resolve_only_loopback
from tests.unit.server.listeners import called_by, listening

ROOT = Certificate("root", is_authority=True)
INTERMEDIATE = Certificate("intermediate", by=ROOT, is_authority=True)
PEM, DER, PKCS8 = serialization.Encoding.PEM, serialization.Encoding.DER, serialization.PrivateFormat.PKCS8

installed_version = cache(check.version)
"""Searching the installed packages would take most of each check's time."""


def mounts(monkeypatch, *table):
    found = [SimpleNamespace(mountpoint=str(point), fstype=kind) for point, kind in (("/", "ext4"), *table)]
    monkeypatch.setattr(psutil, "disk_partitions", lambda all: found)


@pytest.fixture
def configure(tmp_path, monkeypatch):
    """Returns a function that builds a node's configuration. The peer port and a listener get the same certificate."""
    monkeypatch.setattr(check, "SYNCS", 1)
    monkeypatch.setattr(check, "version", installed_version)
    mounts(monkeypatch)
    resolve_only_loopback(monkeypatch)
    peer, client = free_ports(2)

    def configure(ca=ROOT, others=(), oauth=None, settings=(), **certificate):
        issued = Certificate("n1", **{"by": ROOT, "dns": ["n1", "localhost"]} | certificate)
        tls, listener = ({"certificate": chain, "key": key} for chain, key in (issued.write(tmp_path, n) for n in "ab"))
        tls["ca"], listener["client_ca"] = (ca.write(tmp_path, name)[0] for name in ("nodes-ca", "clients-ca"))
        members = {"n1": {"peer": f"127.0.0.1:{peer}", "client": f"localhost:{client}"}, **dict(others)}
        listeners = {"clients": listener | {"listen": f"localhost:{client}", "oauth": oauth}}
        basic = {"cluster_id": "c", "node": "n1", "data_dir": tmp_path / "data"}
        return load(members=members, tls=tls, listeners=listeners, **basic | dict(settings))

    return configure


def stops(config):
    return "\n".join(f"{each.found}; {each.advice}" for each in findings(config) if each.prevents)


def files(config):
    listener = config.listeners["clients"]
    return {
        "tls.ca": config.tls.ca,
        "tls.certificate": config.tls.certificate,
        "tls.key": config.tls.key,
        "client_ca": listener.client_ca,
        "certificate": listener.certificate,
        "key": listener.key,
    }


def client_credentials(config):
    """A client that uses the listener's own files."""
    names = {"LHC_CA_CERT": "client_ca", "LHC_CLIENT_CERT": "certificate", "LHC_CLIENT_KEY": "key"}
    variables = {variable: str(files(config)[name]) for variable, name in names.items()}
    return from_environment(variables | {"LHC_API_PROTOCOL": "TLS"})["credentials"]


def as_der(pem):
    if b"CERTIFICATE" in pem:
        return x509.load_pem_x509_certificate(pem).public_bytes(DER)
    return serialization.load_pem_private_key(pem, None).private_bytes(DER, PKCS8, serialization.NoEncryption())


DAMAGES = {
    "DER": (as_der, "DER"),
    "empty": (lambda pem: b"", "in PEM format"),
    "truncated": (lambda pem: pem[:150], ""),
}


@pytest.mark.parametrize(
    ("damage", "name"),
    sample(product(DAMAGES, ["tls.ca", "tls.certificate", "tls.key", "client_ca", "certificate", "key"]), every=5),
)
def test_an_unusable_file_is_named_with_the_cause(configure, name, damage):
    config, (change, cause) = configure(), DAMAGES[damage]
    file = files(config)[name]
    file.write_bytes(change(file.read_bytes()))
    assert str(file) in (report := stops(config)) and cause in report
    if cause and not name.startswith("tls."):
        with pytest.raises(SettingError, match=cause):
            client_credentials(config)


@pytest.mark.parametrize("form", [PKCS8, serialization.PrivateFormat.TraditionalOpenSSL])
def test_an_encrypted_key_is_named_without_a_prompt(configure, form):
    config = configure()
    for file in (config.tls.key, files(config)["key"]):
        key = serialization.load_pem_private_key(file.read_bytes(), None)
        file.write_bytes(key.private_bytes(PEM, form, serialization.BestAvailableEncryption(b"passphrase")))
        assert f"{file} is encrypted" in stops(config)
    with pytest.raises(SettingError, match="is encrypted"):
        client_credentials(config)


@pytest.mark.asyncio
@pytest.mark.parametrize(
    "variant",
    sample(
        [
            {},
            {"key": ec.generate_private_key(ec.SECP384R1())},
            {"key": rsa.generate_private_key(65537, 2048)},
            {"by": INTERMEDIATE},
            {"by": INTERMEDIATE, "ca": INTERMEDIATE},
        ],
        every=3,
    ),
    ids=["P-256", "P-384", "RSA", "chain to the root", "intermediate as the CA"],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le"])
async def test_files_from_a_windows_editor_pass_the_check_and_work(configure, serving, variant, encoding):
    config = configure(**variant)
    for file in files(config).values():
        file.write_text(
            file.read_text().replace("-----BEGIN", "\ufeff# Zoë\n\ufeff-----BEGIN"), encoding, newline="\r\n"
        )
    assert stops(config) == ""
    settings = config.listeners["clients"]
    async with listening(serving, settings.listen, Listener(by_certificate), settings):
        assert await called_by(serving, settings.listen, client_credentials(config)) == "n1"


@pytest.mark.asyncio
@pytest.mark.parametrize(
    ("key", "kind"),
    [(ed25519.Ed25519PrivateKey.generate(), "Ed25519"), (ec.generate_private_key(ec.SECP521R1()), "P-521")],
)
async def test_a_key_that_python_clients_reject_fails_the_check(configure, serving, key, kind):
    config = configure(key=key)
    settings = config.listeners["clients"]
    assert stops(config).startswith(f"{settings.certificate} has a key of type {kind}")
    assert str(config.tls.certificate) not in stops(config)
    with pytest.raises(SettingError, match="which gRPC cannot use"):
        client_credentials(config)
    settings = settings.model_copy(update={"client_ca": None})
    async with listening(serving, settings.listen, Listener(), settings):
        with pytest.raises(grpc.aio.AioRpcError):  # if this fails, grpcio has gained support for the key type
            await called_by(serving, settings.listen, grpc.ssl_channel_credentials(ROOT.chain))


@pytest.mark.parametrize("key", [ed448.Ed448PrivateKey.generate(), ec.generate_private_key(ec.SECP256K1())])
def test_a_key_that_grpc_cannot_load_stops_the_server_with_the_cause(configure, key):
    config = configure(key=key)
    assert "which gRPC cannot use" in stops(config)
    with pytest.raises(OSError, match="which gRPC cannot use"):
        Certificates(config.listeners["clients"])


@pytest.mark.parametrize(
    ("variant", "cause"),
    sample(
        [
            ({"ca": Certificate("other", is_authority=True)}, "other nodes would reject"),
            ({"uses": [SERVES]}, "other nodes would reject"),
            ({"uses": [CALLS]}, "is not a server certificate"),
            ({"dns": ["n2"]}, "names n2"),
            ({"from_hours": 1, "to_hours": 2}, "is not valid before"),
            ({"from_hours": -2, "to_hours": -1}, "expired on"),
            ({"ca": Certificate("old", is_authority=True, from_hours=-2, to_hours=-1)}, "clients-ca.pem expired on"),
            ({"key": rsa.generate_private_key(65537, 1024)}, "too weak"),
        ],
        every=3,
    ),
)
def test_a_certificate_that_cannot_complete_a_handshake_fails_the_check(configure, variant, cause):
    assert cause in stops(configure(**variant))


def test_a_peer_name_that_does_not_resolve_fails_the_check(configure):
    config = configure(others={"n2": {"peer": "n2.invalid:2024", "client": "public.invalid:2023"}})
    assert stops(config).startswith("n2.invalid does not resolve") and "members.n2.peer" in stops(config)
    [warning] = [each for each in findings(config) if "public.invalid" in each.found]
    assert warning.advice and not warning.prevents


@pytest.mark.parametrize("kind", ["nfs", "nfs4", "cifs", "fuse.sshfs"])
def test_a_network_file_system_fails_the_check_also_behind_a_link(configure, tmp_path, monkeypatch, kind):
    share = tmp_path / "file share"
    share.mkdir()
    (tmp_path / "data").symlink_to(share)
    mounts(monkeypatch, (share, "autofs"), (share, kind))
    assert f"is on {kind}; put data_dir on a local disk" in stops(configure())


def test_two_settings_with_one_port_fail_the_check(configure):
    port = configure().me.peer.port
    assert "also configured for other nodes" in stops(configure(settings={"http": f"localhost:{port}"}))


def test_the_data_directory_of_another_cluster_fails_the_check(configure):
    config = configure()
    make_data_directory(config)
    assert stops(config) == ""
    assert "belongs to cluster" in stops(configure(settings={"cluster_id": "other"}))
    lock = DirectoryLock(str(config.data_dir / LOG_DIRECTORY))
    assert any("is in use" in each.found and not each.prevents for each in findings(config))
    lock.release()


def test_a_failing_identity_provider_is_a_warning(configure):
    with mock_provider() as provider:
        config = configure(oauth=provider.settings())
        assert [each.advice for each in findings(config) if each.what == "tokens"] == [None]
        provider.failures = [(404, "Realm does not exist", {})]
        [finding] = [each for each in findings(config) if each.what == "tokens"]
    assert "Realm does not exist" in finding.found and finding.advice and not finding.prevents


def test_the_ports_and_the_memory_of_a_new_clusters_partitions_are_checked(configure):
    config = configure(settings={"partitions": 3, "memory_bytes": "1GiB"})
    found = "\n".join(f"{each.found}; {each.advice}" for each in findings(config))
    assert f"127.0.0.1:{config.me.peer.port + 20} for partition 2" in found
    assert "set it to at least 1536 MiB" in found


def test_the_directory_of_another_partition_stops_the_node(configure):
    config = configure()
    make_data_directory(config)
    make_data_directory(layout.partition_config(config, 1))
    layout.data_directory(config, 1).rename(layout.data_directory(config, 2))
    assert "partitions/2/log.lmdb belongs to cluster" in stops(config)
