"""Migrating a checkpoint and replaying the log after it gives the state that format 0 reached by itself."""

from contextlib import closing

import msgpack
import pytest

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster import entries
from konik.cluster.format0 import messages
from konik.cluster.format0 import state as format0_state
from konik.cluster.format0.replay import MigrationRefused, replay
from konik.cluster.format0.state import convert_state
from konik.cluster.raft.messages import Entry
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.errors import UnknownStateFormat
from konik.cluster.store.image import MAP_BYTES, TABLES, Image
from konik.statemachine.entry import Batch, Command, CommandId
from konik.statemachine.storage import keys, tables
from konik.statemachine.timing import timers
from tests.releases import record_data, stored
from tests.releases.history import FORMAT_0
from tests.samples import fuzzed

CHECKPOINT = Checkpoint(b"c" * 16, "n1", 0, 0, 0, {})


def migrated(directory, pairs, tail=()):
    """Returns all keys and values after a migration."""
    directory.mkdir()
    with closing(Image(directory, MAP_BYTES)) as source:
        source.write(CHECKPOINT, dict(pairs))
        source.renew()
        with closing(format0_state.MigrationTarget(directory / "new", CHECKPOINT)) as new:
            convert_state(source, new)
            replay([Entry(*entry) for entry in tail], new)
            new.flush()
            assert new.store.recount() == new.store.checkpoint.hash
            return {key: value for byte in TABLES for key, value in new.store.scan(bytes([byte]), bytes([byte + 1]))}


def comparable(state):
    """Leaves out what depends on when the migration happened, and what format 0 did not record."""
    found = {}
    for key, value in state.items():
        table = key[:1]
        if table in (keys.METRIC_COUNT, keys.METRIC_WINDOW) or key.startswith(b"idefault\0\x12"):
            continue  # Metric windows start with the replay.
        if table in (keys.SESSION_RESULT, keys.CLIENT_RESULT):
            value = value[:9]  # The digest of the request and the status code; messages are worded differently.
        elif table == keys.TASK_WORKER or key.startswith(b"mclient-id") or key == b"mturn":
            continue  # Format 0 dropped workers and request ids at the next command, format 1 by a timer.
        elif table == keys.ASSIGNED and not _is_running(state, tables.ASSIGNED.parse(value)):
            continue
        elif table == keys.WF_RUN and key[keys.end_of_wf_run(key) :].startswith(keys.PART_TIMER):
            assert value in state  # Whether a timer is distant depends on the time of the migration.
            continue
        elif table == keys.TIMER:
            timer = tables.TIMERS.parse(value)
            if timer.WhichOneof("subject") in _NEW_TIMERS:
                continue
            if timer.HasField("task_timeout"):
                timer.task_timeout.ClearField("place")  # It only matters until the attempt is delivered.
            value = timer
        if table not in (keys.CLIENT_RESULT, keys.CLIENT_RESULT_BY_AGE):
            found[key] = value
    return found


_NEW_TIMERS = {"metric_minute", "metric_retention", "client_ids", "ended_process", "task_worker_silence"}


def _is_running(state, attempt):
    """Format 1 keeps an assignment until its node reports it, even if the attempt has finished."""
    owner = tables.task_run_key(attempt.tenant, attempt.task_run_id) + keys.number(attempt.attempt_number)
    timeouts = (value for key, value in state.items() if key[:1] == keys.TIMER and key[9:] == owner)
    return any(tables.TIMERS.parse(value).task_timeout.place == attempt.place for value in timeouts)


def assert_replay_is_exact(log, directory):
    (_, last), earlier = log["states"][-1], [(0, []), *log["states"][:-1]]
    wanted = comparable(migrated(directory / "last", last))
    for index, pairs in earlier:
        assert comparable(migrated(directory / str(index), pairs, log["entries"][index:])) == wanted, index


@pytest.fixture(scope="module")
def log():
    return msgpack.unpackb(stored.recorded(FORMAT_0, "random-log.bin.xz"))


@pytest.mark.slow
def test_the_replay_reaches_the_same_state_from_every_checkpoint(log, tmp_path):
    assert_replay_is_exact(log, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, *fuzzed(*range(3, 22))])
def test_the_replay_is_exact_for_other_logs(seed, tmp_path):
    record_data.random_log(seed, tmp_path / "log")
    assert_replay_is_exact(msgpack.unpackb((tmp_path / "log").read_bytes()), tmp_path)


def test_the_size_of_the_batches_does_not_change_the_result(log, tmp_path, monkeypatch):
    index, pairs = log["states"][-2]
    whole = migrated(tmp_path / "whole", pairs, log["entries"][index:])
    monkeypatch.setattr(format0_state, "BATCH_KEYS", 300)
    assert migrated(tmp_path / "batches", pairs, log["entries"][index:]) == whole


def test_everything_that_expires_by_a_timer_today_gets_one(log, tmp_path):
    state = migrated(tmp_path / "last", log["states"][-1][1])
    owners = {key[len(timers.key(0, b"")) :] for key in state if key[:1] == keys.TIMER}
    for prefix in (keys.TASK_WORKER, keys.ENDED_SESSION, b"mclient-ids"):
        expiring = {key for key in state if key.startswith(prefix)}
        assert expiring and expiring <= owners


def _entry(log, *requests):
    index, term, data = log["entries"][-1]
    commands = tuple(
        Command(method, "default", "anonymous", CommandId("n3", b"3" * 16, number), None, request.SerializeToString())
        for number, (method, request) in enumerate(requests)
    )
    return index + 1, term, entries.pack(Batch(1, entries.unpack(data).time_ms, (), commands))


def test_a_log_is_refused_if_a_worker_received_a_task_that_the_replay_does_not_assign(log, tmp_path):
    attempt = {"tenant": "default", "task_run_id": {"wf_run_id": {"id": "unknown"}, "task_guid": "0-1"}}
    tail = [_entry(log, ("konik.OfferTickets", messages.OfferTickets(delivered=[attempt])))]
    with pytest.raises(MigrationRefused, match=r"a task of WfRun unknown.*konik backup"):
        migrated(tmp_path / "last", log["states"][-1][1], tail)


def test_a_log_is_refused_if_it_starts_a_wf_spec_that_is_invalid_today(log, tmp_path):
    put, run = ("PutWfSpec", PutWfSpecRequest(name="order")), ("RunWf", RunWfRequest(wf_spec_name="order"))
    migrated(tmp_path / "not-started", log["states"][-1][1], [_entry(log, run, put)])
    with pytest.raises(MigrationRefused, match="starts WfSpec order"):
        migrated(tmp_path / "started", log["states"][-1][1], [_entry(log, put, run)])


@pytest.mark.parametrize("key", [b"Cdefault\0", b"rdefault\0run-1\0\x09"])
def test_a_key_that_format_0_did_not_have_is_refused(key, log, tmp_path):
    with pytest.raises(UnknownStateFormat, match="unknown format"):
        migrated(tmp_path / "last", [*log["states"][0][1], (key, b"")])
