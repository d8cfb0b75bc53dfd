"""From the reports of clients, through the state machine, to the problems that health lists."""

import pytest

from konik.api.pb.continuous_backup_pb2 import BackupReport, ForgetContinuousBackupRequest, RecordContinuousBackup
from konik.api.pb.founding_pb2 import Founding
from konik.cluster.operations.health import rules
from konik.statemachine.partitions import backup_records, backups
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine
from tests.unit.cluster.operations.surveys import DAY_MS, NOW_MS, Sketch

SINGLE, CONTINUOUS, VERIFICATION = BackupReport.SINGLE, BackupReport.CONTINUOUS, BackupReport.VERIFICATION


class Cluster(Sketch):
    def report(self, kind, name, days_ago=0, problem=""):
        then_ms = NOW_MS - int(days_ago * DAY_MS)
        report = BackupReport(kind=kind, destination=name, restorable_ms=0 if problem else then_ms, problem=problem)
        backup_records.add(self.status("a").backups, report, then_ms)

    def listed(self):
        return [f"{each.kind} {each.subject}".strip() for each in rules.problems(self.survey(), 0.3)]


@pytest.fixture
def cluster():
    return Cluster()


def test_one_destination_does_not_hide_another(cluster):
    for name, days_ago in ("/stopped", 0.001), ("/current", 0):
        cluster.report(CONTINUOUS, name, days_ago)
    assert cluster.listed() == ["backup-lags /stopped"]


def test_a_follower_without_a_base_lags_from_its_first_report(cluster):
    for time_ms in NOW_MS - 61_000, NOW_MS:
        backup_records.add(cluster.status("a").backups, BackupReport(kind=CONTINUOUS, destination="/a"), time_ms)
    assert cluster.listed() == ["backup-lags /a"]


@pytest.mark.parametrize(
    ("kind", "problem"), [(CONTINUOUS, "backup-blocked"), (SINGLE, "backup-old"), (VERIFICATION, "backup-unverified")]
)
@pytest.mark.parametrize("working", ["/a", "/corrected"])
def test_a_refusal_is_a_problem_until_it_is_cured(cluster, kind, problem, working):
    cluster.report(kind, "/a", problem="refused")
    assert cluster.listed() == [f"{problem} /a"] and "refused" in cluster.problems()[problem].message
    cluster.report(kind, working)
    assert bool(cluster.listed()) == (kind == VERIFICATION and working != "/a")


@pytest.mark.parametrize(("kind", "problem"), [(SINGLE, "backup-old"), (VERIFICATION, "backup-unverified")])
@pytest.mark.parametrize(
    ("days", "is_overdue"), [([30], False), ([2, 1.9], False), ([3.1, 2.1], True), ([13, 6], False), ([22, 15], True)]
)
def test_a_repeated_command_is_expected_again(cluster, kind, problem, days, is_overdue):
    for days_ago in days:
        cluster.report(kind, "/a", days_ago)
    assert cluster.listed() == [f"{problem} /a"] * is_overdue


@pytest.mark.parametrize(("days_ago", "listed"), [(1, []), (3, ["backup-old /a"])])
def test_a_failed_upload_does_not_renew_a_destination(cluster, days_ago, listed):
    cluster.report(SINGLE, "/a", days_ago)
    cluster.report(SINGLE, "/a", problem="403")
    assert cluster.listed() == listed


@pytest.mark.parametrize("kind", [SINGLE, CONTINUOUS])
def test_a_restored_cluster_needs_a_backup_of_its_own(cluster, kind):
    for node in cluster.nodes:
        cluster.status(node).last_backup_ms, cluster.status(node).is_restored = 0, True
    cluster.report(VERIFICATION, "/a")
    assert cluster.listed() == ["backup-old"]
    cluster.report(kind, "/a")
    assert not cluster.listed()


def test_records_are_bounded_and_keep_what_is_expected_again(cluster):
    for kind, days_ago in (CONTINUOUS, 9), (SINGLE, 9), (SINGLE, 8):
        cluster.report(kind, "/stopped", days_ago)
    for number in range(50):
        cluster.report(SINGLE, f"/{number}")
    assert len(cluster.status("a").backups.records) == backup_records.RECORDS_MAX
    assert cluster.listed() == ["backup-old /stopped", "backup-lags /stopped"]


@pytest.fixture
def engine():
    engine = Engine()
    for name in "/a", "/b":
        report = BackupReport(kind=CONTINUOUS, destination=name, restorable_ms=1)
        engine.call("konik.RecordContinuousBackup", RecordContinuousBackup(restorable_ms=1, report=report))
        for kind in SINGLE, VERIFICATION:
            engine.call("konik.BackupReport", BackupReport(kind=kind, destination=name, restorable_ms=1))
    return engine


@pytest.mark.parametrize(
    ("names", "left"),
    [
        (["/a"], [("/b", CONTINUOUS), ("/b", SINGLE), ("/b", VERIFICATION)]),
        (["/a", "/b"], []),
        ([""], [("/a", SINGLE), ("/b", SINGLE)]),
    ],
)
def test_a_retired_destination_is_forgotten(engine, names, left):
    for name in names:
        engine.call("konik.ForgetContinuousBackupRequest", ForgetContinuousBackupRequest(destination=name))
    assert [(each.destination, each.kind) for each in backup_records.stored(engine.view).records] == left
    assert bool(backups.restorable_ms(engine.view)) == (("/b", CONTINUOUS) in left)


def test_a_successor_inherits_no_records(engine):
    engine.call("konik.RecordFounding", Founding(id="1", name="restored"))
    assert not backup_records.stored(engine.view).records


def test_version_5_stores_no_reports():
    engine, report = Engine(active_version=5), BackupReport(kind=CONTINUOUS, destination="/a", restorable_ms=1)
    assert engine.answer("konik.BackupReport", report).code is Code.UNIMPLEMENTED
    engine.call("konik.RecordContinuousBackup", RecordContinuousBackup(restorable_ms=1, report=report))
    assert backups.restorable_ms(engine.view) == 1
    engine.call("konik.ForgetContinuousBackupRequest", ForgetContinuousBackupRequest(destination="/a"))
    assert not backups.restorable_ms(engine.view) and engine.view.get(backup_records.KEY) is None


@pytest.mark.parametrize(
    ("reports", "listed"),
    [((True, False), True), ((True, False, None), True), ((True, False, True), False), ((False, None, False), False)],
)
def test_a_destination_that_loses_its_encryption_is_named(cluster, reports, listed):
    for is_encrypted in reports:
        report = BackupReport(kind=CONTINUOUS, destination="/a", restorable_ms=NOW_MS, is_encrypted=is_encrypted)
        backup_records.add(cluster.status("a").backups, report, NOW_MS)
    assert cluster.listed() == ["backup-unencrypted /a"] * listed
