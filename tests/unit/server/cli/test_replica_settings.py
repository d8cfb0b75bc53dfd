"""The settings `replicas` and `replace_after_s` in `konik init` and `konik check`, and a removed node's directory."""

import tomllib

import pytest
from typer.testing import CliRunner

from konik.cluster.config import ConfigurationError, load
from konik.cluster.peers import removal
from konik.sdk.cli.main import app
from konik.server.cli import check


def settings(directory, nodes=1, cluster_id="c", **more):
    members = {f"n{at}": {"peer": f"127.0.0.1:{at + 1}", "client": "127.0.0.1:99"} for at in range(nodes)}
    return load(cluster_id=cluster_id, node="n0", data_dir=directory, members=members, **more)


@pytest.mark.parametrize(
    ("wrong", "advice"),
    [({"replicas": 4}, "3, 5 or 7"), ({"replace_after_s": "2s"}, "at least 10 s"), ({"replace_after_s": -1}, "or 0")],
)
def test_a_wrong_setting_is_refused_with_advice(tmp_path, wrong, advice):
    with pytest.raises(ConfigurationError, match=advice):
        settings(tmp_path, **wrong)


def test_init_writes_the_number_and_keeps_it_when_it_runs_again(tmp_path):
    command = ["init", "a=a.example.org", "--directory", str(tmp_path)]
    assert CliRunner().invoke(app, [*command, "--replicas", "4"]).exit_code == 2 and not any(tmp_path.iterdir())
    assert "5 replicas need 5 nodes" in CliRunner().invoke(app, [*command, "--replicas", "5"]).stderr
    assert CliRunner().invoke(app, command).exit_code == 0 and not any(tmp_path.glob("*/*.new"))
    assert tomllib.loads((tmp_path / "a" / "konik.toml").read_text())["replicas"] == 5


@pytest.mark.parametrize(("nodes", "replicas", "failures", "is_advised"), [(5, 3, 1, 0), (5, 5, 2, 0), (4, 5, 1, 1)])
def test_check_says_how_many_nodes_of_a_new_cluster_may_fail(tmp_path, nodes, replicas, failures, is_advised):
    [found] = check._membership(settings(tmp_path, nodes, partitions=2, replicas=replicas))
    assert f"of which {failures} may fail" in found.found and bool(found.advice) == is_advised and not found.prevents


def test_a_removal_stops_the_node_but_not_a_cluster_that_is_recovered_from_its_directory(tmp_path):
    removal.record(settings(tmp_path))
    [found] = check._membership(settings(tmp_path))
    assert found.prevents and "was removed" in found.found
    assert not removal.is_removed(settings(tmp_path, cluster_id="recovered"))
