"""`konik init` and `konik check`: from nothing to machines that are fit for a cluster."""

import re
import tomllib
from pathlib import Path

import pytest
from typer.testing import CliRunner

from konik.cluster.config import Config, PublicConfig, load
from konik.sdk.cli.main import app
from konik.server.cli import check
from konik.server.cli.check import findings
from konik.server.cli.init import configuration
from konik.server.pki.ca import issue_for_node
from tests.samples import sample

DEPLOY = Path(__file__).parents[4] / "deploy"
HOSTS = {f"konik-{number}": f"konik-{number}.example.org" for number in (1, 2, 3)}


def test_the_example_is_what_konik_init_writes() -> None:
    assert (DEPLOY / "systemd" / "konik.toml").read_text() == configuration("production", "konik-1", HOSTS)


@pytest.mark.parametrize("wrong", (["konik-1"], ["=host"], ["a b=host"], ["a=host", "a=other"], ["a=host:2023"]))
def test_what_is_no_node_or_no_host_is_refused_and_nothing_written(wrong: list[str], tmp_path: Path) -> None:
    refused = CliRunner().invoke(app, ["init", *wrong, "--directory", str(tmp_path / "cluster")], standalone_mode=False)
    assert refused.exception is not None and not (tmp_path / "cluster").exists()


def test_a_second_init_renews_certificates_and_keeps_what_the_operator_changed(tmp_path: Path) -> None:
    command = ["init", "a=a.example.org", "b=b.example.org", "--directory", str(tmp_path)]
    assert CliRunner().invoke(app, command).exit_code == 0
    edited, own, certificate = (tmp_path / "a" / name for name in ("konik.toml", "tls/outside.pem", "tls/node.pem"))
    generated, expiring = edited.read_text(), certificate.read_bytes()
    edited.write_text('log_level = "debug"\n' + generated)
    own.write_text("from another CA")
    again = CliRunner().invoke(app, command)
    assert again.exit_code == 0 and f"kept {edited}" in again.stdout
    assert edited.read_text().startswith("log_level") and own.exists() and certificate.read_bytes() != expiring
    assert [(file.parent.name, file.read_text()) for file in tmp_path.glob("*/*.new")] == [("a", generated)]


def test_a_second_init_adds_members_to_an_unedited_file_but_never_changes_its_cluster_id(tmp_path: Path) -> None:
    def init(*arguments: str) -> str:
        assert CliRunner().invoke(app, ["init", *arguments, "--directory", str(tmp_path)]).exit_code == 0
        return (tmp_path / "a" / "konik.toml").read_text()

    init("a=2001:db8::1", "--cluster-id", "orders")
    grown = init("a=2001:db8::1", "b=b.example.org", "--cluster-id", "orders")
    assert "[members.b]" in grown and init("a=2001:db8::1") == grown


def test_the_public_listener_can_be_added_later_and_survives_a_renewal(tmp_path: Path) -> None:
    def init(*arguments: str) -> dict:
        CliRunner().invoke(app, ["init", "a=a.example.org", *arguments, "--directory", str(tmp_path)])
        return tomllib.loads((tmp_path / "a" / "konik.toml").read_text())

    assert "public" not in init()
    assert "public" not in init("--public-url", "http://forms.example.org")
    added = init("--public-url", "https://forms.example.org/")
    assert added["public"]["url"] == "https://forms.example.org"
    assert added["public"].keys() <= PublicConfig.model_fields.keys()
    assert init() == added and not list(tmp_path.glob("*/*.new"))


@pytest.fixture
def config(tmp_path: Path, unused_tcp_port: int) -> Config:
    files = issue_for_node(tmp_path, "n1", [])
    tls = {"ca": files / "nodes-ca.pem", "certificate": files / "node.pem", "key": files / "node.key"}
    members = {"n1": {"peer": f"127.0.0.1:{unused_tcp_port}", "client": "127.0.0.1:1"}}
    listen = f"127.0.0.1:{unused_tcp_port + 1}"
    return load(cluster_id="c", node="n1", data_dir=tmp_path / "data", members=members, tls=tls, listen=listen)


def troubles(config: Config) -> list[str]:
    return [finding.what for finding in findings(config) if finding.prevents]


def test_a_machine_that_is_fit_is_told_so_and_left_as_it_is(config: Config, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(check, "IN_MEMORY", ())
    before = sorted(config.data_dir.parent.iterdir())
    assert troubles(config) == [] and sorted(config.data_dir.parent.iterdir()) == before
    assert {"disk", "sync", "clock", "ports", "certificates"} <= {finding.what for finding in findings(config)}


def test_each_trouble_is_found(config: Config, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(check, "_file_system", lambda place: "tmpfs")
    assert config.tls is not None
    other = issue_for_node(tmp_path, "n2", [])
    config.tls.certificate.write_bytes((other / "node.pem").read_bytes())
    config.tls.key.write_bytes((other / "node.key").read_bytes())
    assert troubles(config) == ["disk", "certificates"]
    told = " ".join(finding.found for finding in findings(config))
    assert re.search(r"names n2", told) and "tmpfs" in told
    config.tls.key.write_text("nothing")
    assert "certificates" in troubles(config)


@pytest.mark.parametrize("host", ("localhost:2023", "10.0.0.1:2023", "[::1]:2023"))
def test_a_port_after_the_host_is_named_as_the_problem(host: str, tmp_path: Path) -> None:
    refused = CliRunner().invoke(app, ["init", f"a={host}", "--directory", str(tmp_path)])
    assert refused.exit_code == 2
    assert f"has a port; write a={host.removesuffix(':2023')} " in " ".join(refused.stderr.replace("│", "").split())


@pytest.mark.parametrize("host", ("2001:db8::1:2023", "[2001:db8::1:2023]"))
def test_the_end_of_an_ipv6_address_is_not_taken_for_a_port(host: str, tmp_path: Path) -> None:
    assert CliRunner().invoke(app, ["init", f"a={host}", "--directory", str(tmp_path)]).exit_code == 0
    assert 'client = "[2001:db8::1:2023]:2023"' in (tmp_path / "a" / "konik.toml").read_text()


@pytest.mark.parametrize("has_stray_cas", sample((False, True), every=2))
@pytest.mark.parametrize(
    ("command", "ca"), ((["client", "bob"], "clients/bob/ca.pem"), (["node", "b"], "nodes/b/clients-ca.pem"))
)
def test_certs_uses_the_cas_of_a_directory_that_init_wrote(
    command: list[str], ca: str, has_stray_cas: bool, tmp_path: Path
) -> None:
    assert CliRunner().invoke(app, ["init", "a=localhost", "--directory", str(tmp_path)]).exit_code == 0
    if has_stray_cas:
        issue_for_node(tmp_path, "stray", [])
    issued = CliRunner().invoke(app, ["certs", *command, "--directory", str(tmp_path)])
    assert issued.exit_code == 0 and "new CAs" not in issued.output
    assert (tmp_path / "certificates" / ca).read_bytes() == (tmp_path / "a/tls/clients-ca.pem").read_bytes()
    assert (tmp_path / "authorities").exists() == has_stray_cas


def test_certs_says_when_it_creates_cas(tmp_path: Path) -> None:
    command = ["certs", "client", "bob", "--directory", str(tmp_path)]
    assert ["new CAs" in CliRunner().invoke(app, command).stderr for _ in range(2)] == [True, False]


def test_a_new_node_never_gets_another_cluster_id_than_the_existing_ones(tmp_path: Path) -> None:
    directory = ["--directory", str(tmp_path)]
    assert CliRunner().invoke(app, ["init", "a=a.example.org", "--cluster-id", "orders", *directory]).exit_code == 0
    refused = CliRunner().invoke(app, ["init", "a=a.example.org", "b=b.example.org", *directory])
    assert refused.exit_code == 2 and "--cluster-id orders" in refused.output
    assert not (tmp_path / "b").exists()


def test_a_second_init_keeps_the_number_of_partitions(tmp_path: Path) -> None:
    for options in (["--partitions", "4"], []):
        assert CliRunner().invoke(app, ["init", "a=localhost", "--directory", str(tmp_path), *options]).exit_code == 0
        assert tomllib.loads((tmp_path / "a" / "konik.toml").read_text())["partitions"] == 4
    assert not list(tmp_path.glob("*/*.new"))


def test_init_says_whose_authorities_sign_and_keeps_the_preferred_nodes(tmp_path: Path) -> None:
    command = ["init", "a=a.example.org", "b=b.example.org", "--directory", str(tmp_path)]
    assert "Created new certificate authorities" in CliRunner().invoke(app, [*command, "--prefer", "b"]).stdout
    assert "Signed by the existing" in CliRunner().invoke(app, command).stdout
    assert 'preferred_leaders = ["b"]' in (tmp_path / "a" / "konik.toml").read_text()
    assert not list(tmp_path.glob("*/*.new")) and CliRunner().invoke(app, [*command, "--prefer", "c"]).exit_code


def test_a_renewal_adds_no_administrator_to_the_file_of_an_earlier_release(tmp_path: Path) -> None:
    command, file = ["init", "a=localhost", "--directory", str(tmp_path)], tmp_path / "a" / "konik.toml"
    assert CliRunner().invoke(app, command).exit_code == 0 and 'administrator = "operator"' in file.read_text()
    file.write_text(earlier := configuration("production", "a", {"a": "localhost"}, is_closed=False))
    assert "kept" not in CliRunner().invoke(app, command).stdout and file.read_text() == earlier
