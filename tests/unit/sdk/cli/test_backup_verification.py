"""`konik backups verify`, on plain, encrypted and mixed backups of three real partitions."""

import json
import shutil
import tempfile
from unittest.mock import AsyncMock

import pytest

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.sdk.admin.continuous_backup.catalogue import shown
from konik.sdk.admin.continuous_backup.segment_file import SegmentFile
from konik.sdk.admin.encryption import MissingKey
from konik.sdk.cli import backup_verification
from konik.server.cli.restores import restore_node
from tests.unit.cluster.recovery.continuous_backups import catalogue
from tests.unit.cluster.recovery.continuous_backups import folder as folder
from tests.unit.cluster.recovery.continuous_backups import new as new
from tests.unit.cluster.recovery.continuous_backups import recorded as recorded
from tests.unit.sdk.admin.backup_files import encrypted
from tests.unit.sdk.cli.runner import SERVER, konik

SINGLE = "konik-20200101T000000000000Z.backup"


@pytest.fixture(autouse=True)
def reports(monkeypatch, tmp_path):
    """Returns what was reported. Also checks that nothing stays in TMPDIR."""
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(scratch))
    monkeypatch.setattr(backup_verification, "send_report", sent := AsyncMock())
    yield lambda: [call.args[1] for call in sent.call_args_list]
    assert not list(scratch.iterdir())


def verified(*arguments):
    return list(map(json.loads, konik("backups", "verify", *arguments, "-o", "json").stdout.splitlines()))


def failure(*arguments):
    return konik("backups", "verify", *arguments, code=1).stderr


def encrypt(key_file, *paths):
    public = konik("backups", "keygen", key_file).stdout.strip()
    for path in paths:
        label = SegmentFile(path).cut.SerializeToString() if path.suffix == ".segment" else b""
        path.write_bytes(encrypted(path.read_bytes(), public, label=label))
    return "--key-file", key_file


def test_both_kinds_of_backup_are_verified_and_reported(folder, reports):
    shutil.copy(next(folder.glob("base-*")), folder / SINGLE)
    continuous, single = verified(folder, *SERVER)
    assert (continuous["runs"], continuous["time"]) == (3, shown(catalogue(folder).end_ms))
    assert (single["runs"], single["name"]) == (0, SINGLE)
    assert [(each.restorable_ms, each.problem) for each in reports()] == [(catalogue(folder).end_ms, "")]


@pytest.mark.slow
def test_a_failure_is_reported_and_an_earlier_time_does_not_clear_it(recorded, folder, reports):
    (folder / (name := catalogue(folder).segments[-1].name)).write_bytes(b"")
    assert f"{name} is damaged" in failure(folder, *SERVER)
    assert "with 1 run\n" in konik("backups", "verify", folder, "--to", shown(recorded.times[0]), *SERVER).stdout
    (report,) = reports()
    assert name in report.problem and not report.restorable_ms


def test_what_cannot_be_restored_fails(folder, tmp_path, reports):
    base = next(folder.glob("base-*"))
    base.write_bytes(base.read_bytes()[:-1])
    assert "is truncated" in failure(folder) and "is truncated" in failure(base)
    base.unlink()
    assert "has no base" in failure(folder) and "No such file" in failure(base)
    assert "there are no backups" in failure(tmp_path)
    assert reports() == []


@pytest.mark.slow
def test_a_chain_may_mix_plain_files_and_keys(folder, new, tmp_path):
    before, last = (folder / each.name for each in catalogue(folder).segments[-2:])
    first, second = encrypt(tmp_path / "a", before, *folder.glob("base-*")), encrypt(tmp_path / "b", last)
    stored = {path: path.read_bytes() for path in folder.iterdir()}
    assert "is encrypted; name" in failure(folder) and f"no given key opens {last.name}" in failure(folder, *first)
    assert verified(folder, *first, *second)[0]["runs"] == 3
    assert stored == {path: path.read_bytes() for path in folder.iterdir()}
    last.write_bytes(stored[last][:-1])
    assert f"{last.name} is damaged. To restore" in failure(folder, *first, *second)


@pytest.mark.slow
def test_a_restore_of_an_encrypted_file_leaves_no_plain_copy(folder, new, tmp_path):
    encrypt(key := tmp_path / "key", base := next(folder.glob("base-*")))
    with pytest.raises(MissingKey):
        restore_node(new, str(base), None, paused=False)
    assert not new.data_dir.exists()
    restore_node(new, str(base), None, paused=False, key_files=[key])
    assert not list(new.data_dir.rglob("*.backup*"))


def test_a_key_file_is_private_and_never_replaced(tmp_path):
    encrypt(key := tmp_path / "key")
    assert key.stat().st_mode & 0o777 == 0o600
    assert "already exists" in konik("backups", "keygen", key, code=2).stderr


def test_a_missing_key_is_not_reported_as_damage(folder, reports, tmp_path):
    encrypt(tmp_path / "right.key", *folder.glob("base-*"))
    wrong = encrypt(tmp_path / "wrong.key")
    assert "no given key opens" in failure(folder, *wrong, *SERVER) and not reports()


def test_a_key_file_in_utf_16_is_read(folder, tmp_path):
    _, file = encrypt(tmp_path / "backup.key", *folder.glob("base-*"))
    file.write_text(file.read_text(), "utf-16")
    assert verified(folder, "--key-file", file)


def test_plain_files_after_encrypted_ones_are_named(folder, tmp_path):
    key = encrypt(tmp_path / "backup.key", *folder.glob("base-*"))
    for command in ("list", folder), ("verify", folder, *key):
        assert "is not encrypted, although earlier backups are" in konik("backups", *command).stderr


def test_a_success_is_not_reported_to_another_cluster(folder, reports, monkeypatch):
    monkeypatch.setattr(backup_verification, "node_status", AsyncMock(return_value=NodeStatus(cluster_id="other")))
    assert "was not reported" in konik("backups", "verify", folder, *SERVER).stderr and not reports()


@pytest.mark.parametrize("command", [("backups", "take"), ("backup", "--follow")])
def test_required_encryption_refuses_to_run_without_a_key(command, tmp_path):
    assert "there is no key" in konik(*command, tmp_path, "--require-encryption", code=2).stderr
