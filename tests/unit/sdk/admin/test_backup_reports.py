"""What a report about a backup tells the cluster."""

import pytest
from obstore.exceptions import GenericError

from konik.api.pb.continuous_backup_pb2 import BackupReport
from konik.sdk.admin.backup_locations import Bucket, NotStored
from konik.sdk.admin.backup_reports import backup_report, destination_name
from konik.statemachine.limits import admission


@pytest.mark.parametrize(
    "url", ["s3://b/p/", "s3://key:secret@b/p", "s3://key:secret/secret@b/p", "s3://b/p?sig=secret", "s3://b/p#secret"]
)
def test_a_report_has_no_credentials(url):
    report = backup_report(BackupReport.SINGLE, url, problem=f"PUT {url} was refused")
    assert report.destination == "s3://b/p" and "secret" not in report.problem and "was refused" in report.problem


def test_a_directory_has_one_name(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert set(map(destination_name, ["a", "./a/", f"file://{tmp_path}/a"])) == {str(tmp_path / "a")}


def test_a_long_report_is_shortened_to_what_the_cluster_admits():
    report = backup_report(BackupReport.SINGLE, "/\udcff" + "€" * 999, problem="€" * 999)
    assert admission.read(BackupReport, report.SerializeToString()) == report


@pytest.mark.parametrize(
    ("words", "left"),
    [("status code: 403 Forbidden: <Token-0>secret</Token-0>", "HTTP status 403"), ("bad key secret", "failed")],
)
def test_a_report_does_not_quote_the_store(words, left, monkeypatch):
    monkeypatch.setattr("obstore.store.from_url", lambda *_, **__: None)
    with pytest.raises(NotStored) as raised, Bucket("s3://b/a prefix")._translating_errors():
        raise GenericError(words)
    problem = backup_report(BackupReport.SINGLE, "", problem=str(raised.value)).problem
    assert left in problem and "secret" not in problem
