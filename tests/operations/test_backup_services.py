"""The commands of the systemd unit and of the chart keep a continuous backup, which the chart's script restores."""

import re

import pytest

from konik.cluster.data_directory import has_data_directory
from konik.sdk.admin.encryption import is_encrypted, new_key
from tests.kubernetes.chart import FILES, restore
from tests.operations.services import PROGRAMS, SYSTEMD, latest_time, running
from tests.polling import eventually
from tests.processes.commands import konik
from tests.processes.server_processes import Cluster


def of_the_unit(place, server, unit="konik-backup.service"):
    """A shell reads the environment file, and expands this command, as systemd does."""
    [command] = re.findall(r"^ExecStart=/opt/konik/bin/(.*)", (SYSTEMD / unit).read_text(), re.M)
    script = f'set -a; . "$0"; DESTINATION=$1 KONIK_SERVERS=$2; unset KONIK_CERTIFICATES; exec {command}'
    return ["sh", "-c", script, SYSTEMD / "backup.env", place, server]


def of_the_chart(place, server):
    return ["sh", FILES / "backup.sh", place, "--follow", "--keep=7d", "--base-every=1d", f"--server={server}"]


@pytest.mark.slow
@pytest.mark.parametrize("command", [of_the_unit, of_the_chart])
def test_a_service_keeps_an_encrypted_backup_that_can_be_restored(tmp_path, command, monkeypatch):
    private, public = new_key()
    (key := tmp_path / "backup.key").write_text(private)
    monkeypatch.setenv("KONIK_BACKUP_ENCRYPT_TO", public)
    place = tmp_path / "backups"
    place.mkdir()
    with Cluster(tmp_path, 1) as cluster:
        cluster.bootstrap()
        with running(command(place, cluster.addresses[0]), PROGRAMS) as service:
            eventually(lambda: latest_time(place), "a time can be restored")
        assert service.returncode == 0
        if command is of_the_unit:
            monkeypatch.setenv("KONIK_BACKUP_KEY_FILE", str(key))
            with running(command(place, cluster.addresses[0], "konik-backup-verify.service"), PROGRAMS) as service:
                assert service.wait(60) == 0
            assert "verification passed" in konik("health", "--server", cluster.addresses[0]).stdout
    assert all(map(is_encrypted, place.glob("base-*.backup")))
    done = restore(place / "volume", latest_time(place), RESTORE_PAUSED="true", KONIK_BACKUP_KEY_FILE=str(key))
    assert done.returncode == 0, done.stderr
    assert has_data_directory(place / "volume" / "data") and "resume" in done.stdout + done.stderr


def test_the_chart_retries_a_refused_backup_but_not_a_wrong_argument(tmp_path):
    for name, body in {"konik": '[ -e "$0.ran" ] && exit 2; touch "$0.ran"; exit 1', "sleep": ""}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o700)
    with running(["sh", FILES / "backup.sh"], tmp_path) as service:
        assert service.wait(30) == 2
