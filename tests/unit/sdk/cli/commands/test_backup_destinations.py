"""What the backup commands delete, store and report in a directory or bucket."""

import asyncio
import itertools
import os
import signal
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.api.pb.continuous_backup_pb2 import Cut
from konik.cluster.recovery import backup_file
from konik.sdk.admin import backup_locations
from konik.sdk.admin.continuous_backup import archiver
from konik.sdk.admin.continuous_backup.catalogue import Span, base_name, shown
from konik.sdk.cli.commands import backup
from konik.sdk.cli.errors import UsageError
from konik.server.cli.restores import restore_node
from tests.unit.sdk.admin.backup_files import A, encrypted, log, write
from tests.unit.sdk.cli.runner import SERVER, konik


@pytest.fixture
def cluster_b(monkeypatch):
    async def take_backup(client, file, **options):
        file.write_bytes(backup_file.head(taken := BackupDescription(cluster_id="b")))
        return taken

    monkeypatch.setattr(backup, "take_backup", take_backup)
    monkeypatch.setattr(backup, "send_report", AsyncMock())


@pytest.mark.parametrize("url", [None, "memory:///"])
def test_keep_counts_and_deletes_only_backups_of_the_same_cluster(url, cluster_b, tmp_path, monkeypatch):
    place = backup_locations.place(url or str(tmp_path))
    monkeypatch.setattr(backup_locations, "place", lambda *_: place)
    a, b = (backup_file.head(BackupDescription(cluster_id=each)) for each in "ab")
    for day, content in enumerate([b + bytes(100_000), b, a, b"", b[:-1]], 1):
        with place.new(f"konik-2020010{day}T000000000000Z.backup") as file:
            file.write_bytes(content)
    before = place.names()
    said = konik("backups", "take", "place", "--keep", 2, *SERVER).stderr
    assert place.names()[:-1] == before[1:]
    assert f"{before[2]}: kept, because it belongs to cluster a" in said and said.count(": kept") == 3


TAKE, FOLLOW = ("backups", "take"), ("backup", "--follow")
EARLY, LATE = "konik-19700101T000000005000Z.backup", "konik-19700101T000000050000Z.backup"
BASE, SEGMENT = base_name(15), Span(10, 20).name


@pytest.mark.parametrize(
    ("encrypted_files", "plain_files", "refused"),
    [
        ([], [], []),
        ([LATE], [EARLY], [TAKE, FOLLOW]),
        ([EARLY], [LATE], []),
        ([BASE], [], [TAKE, FOLLOW]),
        ([SEGMENT], [EARLY, BASE], [TAKE, FOLLOW]),
        ([BASE], [SEGMENT], []),
        ([f"foundings/2-ab/{SEGMENT}"], [BASE], [TAKE, FOLLOW]),
        ([EARLY], [BASE], [TAKE]),
        ([BASE], [LATE], [FOLLOW]),
    ],
)
@pytest.mark.parametrize("command", [TAKE, FOLLOW])
def test_a_plain_backup_does_not_follow_an_encrypted_one(
    command, encrypted_files, plain_files, refused, cluster_b, tmp_path, monkeypatch
):
    content = encrypted(b"state", A, label=BackupDescription(cluster_id="b").SerializeToString())
    for name in (*encrypted_files, *plain_files):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content if name in encrypted_files else b"state")
    monkeypatch.setattr(archiver, "reachable_servers", AsyncMock(return_value=[]))
    monkeypatch.setattr(archiver, "send_report", backup.send_report)
    for loop in ("_store_segments", "_maintain", "_watch"):
        monkeypatch.setattr(archiver.Archiver, loop, AsyncMock())
    if command not in refused:
        konik(*command, tmp_path, *SERVER)
        return
    before = set(tmp_path.rglob("*"))
    assert "--allow-unencrypted" in konik(*command, tmp_path, *SERVER, code=1).stderr
    assert set(tmp_path.rglob("*")) == before
    report = backup.send_report.call_args.args[1]
    assert "is encrypted" in report.problem and not report.HasField("is_encrypted")
    konik(*command, tmp_path, *SERVER, "--allow-unencrypted")
    konik(*command, tmp_path, *SERVER, "--encrypt-to", A)


def test_a_destination_that_cannot_be_read_gets_no_plain_backup(cluster_b, tmp_path):
    (tmp_path / LATE).mkdir()
    assert "cannot be checked" in konik(*TAKE, tmp_path, *SERVER, code=1).stderr


def test_a_plain_backup_does_not_replace_an_encrypted_file(cluster_b, tmp_path):
    (file := tmp_path / "copy").write_bytes(content := encrypted(b"state", A))
    assert "--allow-unencrypted" in konik("backup", file, "--force", *SERVER, code=1).stderr
    assert file.read_bytes() == content
    konik("backup", file, "--force", "--allow-unencrypted", *SERVER)
    assert file.read_bytes() != content


def test_a_file_with_a_trailing_slash_is_refused(cluster_b, tmp_path):
    assert "konik backups take" in konik("backup", f"{tmp_path}/new/", *SERVER, code=2).stderr


@pytest.mark.parametrize("command", [TAKE, FOLLOW, ("backup",)])
def test_an_empty_variable_for_the_key_gives_no_plain_backup(command, cluster_b, tmp_path, monkeypatch):
    monkeypatch.setenv("KONIK_BACKUP_ENCRYPT_TO", "")
    assert "is empty" in konik(*command, tmp_path / "new", *SERVER, code=2).stderr
    assert not any(tmp_path.iterdir())


def test_a_single_backup_of_a_drill_does_not_become_the_latest_one(cluster_b, tmp_path):
    (stored := tmp_path / EARLY).write_bytes(backup_file.head(BackupDescription(cluster_id="a")))
    for options in (), ("--take-over", "a"):
        assert "--take-over b" in konik(*TAKE, tmp_path, *SERVER, *options, code=1).stderr
        assert list(tmp_path.iterdir()) == [stored]
    konik(*TAKE, tmp_path, *SERVER, "--take-over", "b")
    konik(*TAKE, tmp_path, *SERVER)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize(("failures", "last_ms"), [(0, 40), (1, 40), (2, 30)])
def test_a_stopped_backup_stores_a_final_segment(number, failures, last_ms, tmp_path, monkeypatch):
    write(tmp_path, [15], log(10, 20))
    answers = [Cut(time_ms=30), *itertools.repeat(OSError("down"), failures), Cut(time_ms=40)]
    monkeypatch.setattr(archiver, "read_segment", AsyncMock(side_effect=answers))
    monkeypatch.setattr(archiver, "reachable_servers", AsyncMock(return_value=["127.0.0.1:2"]))

    async def stop_after_a_segment(self):
        await self._has_new_segment.wait()
        os.kill(os.getpid(), number)
        await asyncio.Future()

    monkeypatch.setattr(archiver.Archiver, "_maintain", stop_after_a_segment)
    said = konik("backup", tmp_path, "--follow", *SERVER).stderr
    assert f"can restore up to {shown(last_ms)}" in said
    assert ("the final segment was not stored: down" in said) == (last_ms == 30)
    listed = konik("backups", "list", tmp_path)
    assert f"to {shown(last_ms)}" in listed.stdout and not listed.stderr


@pytest.mark.parametrize("to", ["2999-01-01 10:00", "9999-12-31", "in 1h"])
def test_a_future_time_is_not_restored(to, tmp_path):
    write(tmp_path, [15], log(10, 20))
    with pytest.raises(UsageError, match=r"in the future.* zone, .*[-+]\d{4}"):
        restore_node(SimpleNamespace(members={}), str(tmp_path), to, paused=False)


def test_the_list_names_a_missing_segment(tmp_path):
    write(tmp_path, [15], [*log(10, 20), Span(30, 40)])
    said = konik("backups", "list", tmp_path).stderr
    assert f"{Span(20, 30).name} is missing" in said and f"before that is {shown(20)}" in said


@pytest.mark.parametrize("bases", [[], [80_000]])
def test_the_list_names_a_missing_base(bases, tmp_path):
    write(tmp_path, bases, log(10, 40_000, 90_000))
    said = konik("backups", "list", tmp_path).stderr
    assert "base-TIME.backup is missing" in said and "no backups" not in said


def test_fetch_points_to_restore_for_a_continuous_backup(tmp_path):
    write(tmp_path, [15], log(10, 20))
    assert f"konik restore {tmp_path}" in konik("backups", "fetch", tmp_path, tmp_path / "file", code=1).stderr


@pytest.mark.parametrize("keep", ["60", "600", "3599", "1e2"])
def test_a_small_number_to_keep_needs_its_unit(keep, tmp_path):
    assert "has no unit" in konik("backup", tmp_path, "--follow", "--keep", keep, *SERVER, code=2).stderr


@pytest.mark.parametrize(("keep", "error"), [("0", "has no unit"), ("14", "has no unit"), ("14s", "less than 60 s")])
def test_less_than_a_minute_to_keep_is_refused(keep, error, tmp_path):
    assert error in konik("backup", tmp_path, "--follow", "--keep", keep, *SERVER, code=2).stderr


@pytest.mark.parametrize(("keep", "seconds"), [("90s", 90), ("00:01:30", 90), ("3600", 3600)])
def test_other_durations_to_keep_are_accepted(keep, seconds, tmp_path, monkeypatch):
    monkeypatch.setattr(backup, "Archiver", made := Mock(return_value=AsyncMock()))
    assert "unit" not in konik("backup", tmp_path, "--follow", "--keep", keep, *SERVER).stderr
    assert made.call_args.kwargs["keep_s"] == seconds


@pytest.mark.parametrize(
    ("stored_id", "origin", "outcome"),
    [
        ("new", "EMPTY", "deleted"),
        ("", "UPGRADED", "deleted"),
        ("old", "RESTORED", "kept"),
        ("old", "EMPTY", "also named"),
        ("", "EMPTY", "also named"),
    ],
)
def test_take_tells_clusters_of_one_name_apart(stored_id, origin, outcome, cluster_b, tmp_path, monkeypatch):
    founding = {"id": "new", "origin": origin}

    async def take_backup(client, file, **options):
        file.write_bytes(backup_file.head(taken := BackupDescription(cluster_id="b", founding=founding)))
        return taken

    monkeypatch.setattr(backup, "take_backup", take_backup)
    stored = tmp_path / "konik-20200101T000000000000Z.backup"
    stored.write_bytes(backup_file.head(BackupDescription(cluster_id="b", founding={"id": stored_id})))
    said = konik(*TAKE, tmp_path, "--keep", 1, "--take-over", "b", *SERVER, code=outcome == "also named").output
    assert outcome in said
    assert (stored.exists(), len(list(tmp_path.iterdir()))) == (outcome != "deleted", 1 + (outcome == "kept"))


def test_the_list_gives_each_time_to_one_owner(tmp_path):
    write(tmp_path, [15], log(10, 20, 30, 40, 90))
    for name, bases in ("2-ab", [35]), ("3-cd", []):
        (tmp_path / "foundings" / name).mkdir(parents=True)
        write(tmp_path / "foundings" / name, bases, log(32, 50))
    listed = konik("backups", "list", tmp_path)
    assert listed.stdout.splitlines() == [f"restorable from {shown(a)} to {shown(b)}" for a, b in [(15, 30), (35, 50)]]
    assert "foundings/2-ab" in listed.stderr and "3-cd" not in listed.stderr


def test_a_wrong_variable_of_the_environment_does_not_stop_the_list(tmp_path, monkeypatch):
    write(tmp_path, [15], log(10, 20))
    monkeypatch.setenv("KONIK_CERTIFICATES", "nowhere")
    assert "restorable" in konik("backups", "list", tmp_path).stdout
    assert "not a directory" in konik("backups", "list", tmp_path, "--certificates", "nowhere", code=2).stderr
