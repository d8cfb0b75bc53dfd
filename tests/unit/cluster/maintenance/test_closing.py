"""Which settings found an open cluster, a closed one, or none."""

import pytest

from konik.cluster.config import ConfigurationError, load
from konik.cluster.data_directory import BootstrapMode, has_data_directory
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.maintenance.closing import closing_requests
from konik.cluster.partitions.placement.founding import make_node_directory
from konik.server.cli.check import _administrator

MEMBERS = {
    "a": {"peer": "127.0.0.1:1", "client": "127.0.0.1:2"},
    "b": {"peer": "127.0.0.1:3", "client": "127.0.0.1:4"},
}


@pytest.fixture
def configured(tmp_path):
    (pem := tmp_path / "pem").touch()

    def configured(host, **settings):
        listener = {"listen": f"{host}:2023", "certificate": pem, "key": pem, "client_ca": pem}
        node = {"cluster_id": "c", "node": "a", "data_dir": tmp_path / "data", "members": MEMBERS}
        return load(**node, listeners={"clients": listener}, **settings)

    return configured


@pytest.mark.parametrize(
    ("host", "settings", "principals"),
    [
        ("127.0.0.1", {}, []),
        ("0.0.0.0", {"allow_anonymous": True}, []),
        ("0.0.0.0", {"administrator": "ada"}, ["ada", "anonymous"]),
        ("127.0.0.1", {"administrator": "ada", "allow_anonymous": True}, ["ada", "anonymous"]),
    ],
)
def test_a_cluster_is_closed_if_its_settings_name_an_administrator(configured, host, settings, principals):
    config = configured(host, **settings)
    make_node_directory(config, BootstrapMode.TOGETHER)
    assert [request.id for request in closing_requests(config)] == principals


@pytest.mark.parametrize("mode", [BootstrapMode.TOGETHER, BootstrapMode.ALONE])
@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({}, "every caller would be an admin"),
        ({"administrator": "ada", "administrator_credential": "login"}, "no listener accepts the login"),
    ],
)
def test_a_node_without_a_usable_administrator_can_only_join(configured, mode, settings, reason):
    config = configured("0.0.0.0", **settings)
    [finding] = _administrator(config)
    assert reason in finding.advice and not finding.prevents
    with pytest.raises(DirectoryRefused, match=reason):
        make_node_directory(config, mode)
    assert not has_data_directory(config.data_dir)
    make_node_directory(config, BootstrapMode.JOINING)
    assert has_data_directory(config.data_dir)


@pytest.mark.parametrize("name", ["", "anonymous", "/admins", "a\\b", "a" * 5_000, "ada\n"])
def test_an_administrator_that_no_caller_could_be_is_refused(configured, name):
    with pytest.raises(ConfigurationError, match="administrator"):
        configured("0.0.0.0", administrator=name)
