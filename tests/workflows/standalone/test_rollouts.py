"""Which worker's options a job has, and what a deploy and a rescue do to it."""

from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.limits_pb2 import LimitList, ListLimitsRequest
from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from konik.cluster.callers.backlogs import Backlog
from konik.sdk import AlreadyExists, Limit, Var, from_value, task, workflow
from konik.sdk.client.standalone import startable
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.standalone import follow_rollbacks
from konik.sdk.registration.tasks import register_task
from konik.sdk.registration.workflows import register_worker
from konik.sdk.resources.starts import start_one
from konik.statemachine import limits, version
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.earlier_versions import register_unnamed
from tests.engine.partitions.harness import Partitioned
from tests.engine.workers.fleet import pass_time
from tests.unit.sdk.cli.runner import konik
from tests.workflows.standalone.rollouts import Site, Worker
from tests.workflows.standalone.sites import with_literal_defaults


def lasting(seconds, kind=int, **options):
    @task(timeout=timedelta(seconds=seconds), **options)
    def send(vat: kind = seconds) -> int:
        return vat

    return with_literal_defaults(send)


OLD, NEW = lasting(10), lasting(20)


@task(name="send")
def incompatible(to: str) -> str:
    return to


def start_released_worker(site, served):
    run_blocking(register_unnamed(site.client, served))
    site.engine.call("RegisterTaskWorker", RegisterTaskWorkerRequest(task_def_id={"name": "send"}, task_worker_id="w"))


def test_the_choice_survives_an_election_and_the_loss_of_all_workers():
    site = Site()
    old, new = Worker(site, OLD), Worker(site, NEW)
    site.engine.begin_term(site.engine.machine.term + 1)
    old.connect()
    assert site.timeout_of(OLD) == 20
    pass_time(site, 20)
    assert site.timeout_of(NEW) == 10
    new.connect()
    old.disconnect()
    new.disconnect()
    pass_time(site, 20)
    assert site.timeout_of(OLD) == 20


def test_a_worker_that_registers_and_never_connects_does_not_keep_the_choice():
    site = Site()
    Worker(site, OLD)
    run_blocking(register_worker(site.client, [NEW]))
    assert site.timeout_of(OLD) == 20
    pass_time(site, 16)
    assert site.timeout_of(NEW) == 10


def test_old_code_is_no_newer_for_the_mask_that_it_inherits():
    site = Site()
    for each in (OLD, lasting(20, Annotated[int, Var(masked=True)]), OLD):
        Worker(site, each)
    assert site.timeout_of(lasting(20, Annotated[int, Var(masked=True)])) == 20


def test_a_deleted_version_is_not_chosen():
    site = Site()
    Worker(site, OLD)
    site.engine.call("DeleteWfSpec", DeleteWfSpecRequest(id=Worker(site, NEW).versions["send"].id))
    assert site.timeout_of(NEW) == 10


@pytest.mark.usefixtures("any_version")
def test_a_released_worker_reverts_nothing_but_can_be_rolled_back_to():
    site = Site(Engine(active_version=version.JOB_DEPLOYS.version - 1))
    start_released_worker(site, OLD)
    site.engine.call("konik.RaiseVersion", RaiseVersion(version=version.JOB_DEPLOYS.version))
    new = Worker(site, NEW)
    start_released_worker(site, OLD)
    assert site.timeout_of(OLD) == 20
    new.disconnect()
    call = site.call_of(site.start(NEW))
    assert call.timeout_seconds == from_value(call.input_variables[0].value) == 10


def test_the_version_of_released_workers_counts_until_they_are_silent():
    site = Site()
    Worker(site, OLD)
    start_released_worker(site, NEW)
    site.engine.wait(30)
    assert site.timeout_of(OLD) == 20
    site.engine.wait(limits.WORKER_SILENT_S_MAX)
    assert site.timeout_of(OLD) == 10


def test_a_released_worker_gets_no_incompatible_job_and_gateways_count_none_for_it():
    site = Site()
    for each in (OLD, incompatible):
        start_released_worker(site, each)
    site.start(OLD)
    site.engine.offer("send", revision=2)
    site.start(OLD)
    assert not site.engine.deliveries
    assert [Backlog("default", "send", each, print).length_in(site.engine.view) for each in (1, 2)] == [2, 0]
    assert site.start(incompatible, "ada").id == site.engine.delivered(0).task_run_id.wf_run_id.id


@pytest.mark.usefixtures("any_version")
def test_jobs_from_before_the_upgrade_keep_an_incompatible_worker_from_starting():
    site = Site(Engine(active_version=version.JOB_DEPLOYS.version - 1))
    site.start(OLD)
    site.engine.call("konik.RaiseVersion", RaiseVersion(version=version.JOB_DEPLOYS.version))
    with pytest.raises(AlreadyExists, match="changed incompatibly"):
        Worker(site, incompatible)


def test_a_workflows_calls_keep_their_turn_among_jobs_and_still_cross_a_forced_change():
    @workflow
    def flow() -> None:
        OLD(1)

    site = Site()
    old = Worker(site, OLD)
    run_blocking(flow.register(site.client))
    runs = [site.start(each).id for each in (OLD, flow, OLD, OLD, flow)]
    assert [each.task_run_id.wf_run_id.id for each in old.poll(3)] == runs[:3]
    with pytest.raises(AlreadyExists, match="changed incompatibly"):
        Worker(site, incompatible)
    run_blocking(register_task(site.client, incompatible, force=True))
    assert [each.task_run_id.wf_run_id.id for each in Worker(site, incompatible).poll(2)] == runs[4:]


def test_every_partition_follows_the_choice():
    cluster = Partitioned(2)
    first, second = map(Site, cluster.partitions)

    def timeout(name):
        cluster.deliver()
        run = run_blocking(start_one(second.client, startable(OLD.options(id=cluster.run_id(1, name)))))
        return second.call_of(run).timeout_seconds

    _, new, _ = (Worker(first, each) for each in (OLD, NEW, OLD))
    assert timeout("during") == 20
    new.disconnect()
    assert timeout("after") == 10


def test_a_delayed_job_takes_its_options_when_it_is_queued():
    site = Site()
    Worker(site, OLD).disconnect()
    run = site.start(OLD.options(delay=timedelta(seconds=5)))
    new = Worker(site, lasting(20, queue="heavy"))
    pass_time(site, 5)
    new.run(*new.poll())
    assert run_blocking(run.result()) == 20


def test_a_limit_has_the_settings_of_the_newest_live_worker(monkeypatch):
    def concurrent():
        (found,) = site.engine.get("ListLimits", ListLimitsRequest(name="smtp"), LimitList).results
        return found.limit.declared.concurrent

    async def sleep(seconds):
        seen.append(concurrent())
        if len(seen) == 2:
            new.disconnect()
        elif len(seen) == 3:
            raise InterruptedError

    monkeypatch.setattr("asyncio.sleep", sleep)
    site, seen = Site(), []
    _, new, old = (Worker(site, lasting(10, limit=Limit("smtp", concurrent=count))) for count in (2, 5, 2))
    with pytest.raises(InterruptedError):
        run_blocking(follow_rollbacks(site.client, [old.task], old.versions))
    assert seen == [5, 5, 2]


@pytest.mark.parametrize(("way", "retries"), [("job", 0), ("incident", 0), ("incident", 9)])
def test_a_rescue_uses_the_current_options_except_those_of_the_start(way, retries):
    site, short = Site(), lasting(1, retries=retries, backoff=timedelta(hours=1), max_delay=timedelta(hours=1))
    old = Worker(site, short)
    runs = [site.start(short), site.start(short.options(timeout=timedelta(seconds=2)))]
    for _ in range(3 if retries else 1):
        site.engine.wait(3_600)
        old.poll(2)
        pass_time(site, 30)
    old.disconnect()
    new = Worker(site, lasting(60, queue="heavy"))
    if way == "job":
        for run in runs:
            run_blocking(run.rescue())
    else:
        (incident,) = run_blocking(site.client.incidents(short))
        site.engine.call(
            "ResolveIncident", ResolveIncidentRequest(wf_spec_name="task:send", id=incident.id, action="RESCUE")
        )
        pass_time(site, 2)
    assert [site.call_of(run).timeout_seconds for run in runs] == [60, 2]
    for scheduled in new.poll(2):
        new.run(scheduled)
    assert [run_blocking(run.result()) for run in runs] == [60, 60]


def test_each_job_gets_its_own_copy_of_a_default():
    @task
    def collect(items: list[int] = []) -> int:  # noqa: B006
        items.append(1)
        return len(items)

    cluster = Cluster()
    assert [cluster.start(collect).result for _ in range(2)] == [1, 1]


def test_a_rerun_can_pass_a_masked_argument_that_the_first_start_left_out(monkeypatch):
    cluster = Cluster()
    monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: cluster.client())
    cluster.start(lasting(10, Annotated[int, Var(masked=True)]).options(id="first"))
    konik("rerun", "first", "vat=7")
    assert cluster.calls == [("send", 10), ("send", 7)]


def test_the_kit_keeps_a_job_from_an_incompatible_function():
    cluster = Cluster(OLD)
    assert cluster.start(NEW).result == 10
    assert cluster.start(incompatible, "ada").status == "RUNNING"
    assert cluster.start(OLD).result == 10
    assert cluster.calls == [("send", 10)] * 2


def test_a_deploy_in_the_kit_gives_jobs_the_new_defaults_and_options():
    def calling(step):
        @workflow
        def flow() -> None:
            step(1)

        return flow

    cluster = Cluster(calling(OLD))
    run = cluster.start(OLD.options(delay=timedelta(hours=1)))
    cluster.deploy(calling(NEW))
    cluster.skip(timedelta(hours=1))
    assert run.result == Site(cluster.engine).call_of(run).timeout_seconds == 20


def test_konik_deploy_shows_checks_and_registers_the_tasks_of_a_file(tmp_path, monkeypatch):
    def deploy(parameters, *flags, code=0):
        file = tmp_path / f"deployed_jobs_{len(list(tmp_path.iterdir()))}.py"
        file.write_text(f"from konik.sdk import task\n@task(queue='heavy')\ndef send({parameters}) -> int: return 1")
        return konik("deploy", str(file), *flags, code=code)

    site = Site()
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: EngineClient(site.engine))
    assert deploy("vat: int = 10", "--dry-run").stdout == "task send is new\n"
    Worker(site, OLD)
    shown = deploy("vat: int = 21", "--dry-run").stdout.splitlines()
    assert {"-vat = 10", "+vat = 21", "-queue default", "+queue heavy"} <= set(shown)
    assert deploy("vat: int, to: str", "--dry-run").exit_code == 0
    site.start(OLD)
    site.schedule(OLD, "yearly")
    refused = deploy("vat: int, to: str", "--dry-run", code=1)
    assert "live jobs, the schedule yearly" in refused.output
    assert "task send is registered" in deploy("vat: int, to: str", "--force", "--yes").stdout
    assert site.timeout_of(OLD) == 10


@pytest.mark.parametrize("hold", [None, timedelta(days=1)])
def test_the_advice_for_a_workflows_call_gives_it_the_raised_timeout(hold, monkeypatch):
    def calling(step):
        @workflow(hold_failures=hold)
        def flow() -> int:
            return step(1)

        return flow

    site, short = Site(), lasting(1, retries=0)
    monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: EngineClient(site.engine))
    Worker(site, short).poll()
    run_blocking((flow := calling(short)).register(site.client))
    run = site.start(flow.options(id="slow"))
    pass_time(site, 20)
    assert "`konik migrate slow` first" in " ".join(konik("show", "slow").stdout.split())
    run_blocking(site.client.deploy(calling(NEW)))
    konik("migrate", "slow", "--yes")
    konik("rescue", "slow")
    new = Worker(site, NEW)
    new.run(*new.poll())
    assert run_blocking(run.result()) == 1 and site.call_of(run).timeout_seconds == 20
