"""A default name belongs to one Python project, so two services never share one by chance."""

import sys
from itertools import count
from types import ModuleType

import pytest

from konik.api.pb.name_owners_pb2 import PutTaskOwnersRequest, PutWorkflowOwnersRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import AlreadyExists, DeployError
from konik.sdk.client.deployment import jobs, plans
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration import name_owners
from konik.sdk.registration.workflows import fingerprints
from konik.statemachine.rejection import Code
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.engine.workers.fleet import pass_time
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.standalone.rollouts import Site, Worker

SOURCE = """from konik.sdk import task, workflow

@task({options})
def notify({parameters}) -> str:
    {body}

@workflow({options})
def process() -> int:
    {code}

@workflow(name="caller")
def caller() -> str:
    return notify("ada")
"""


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Writes a module into a folder of its own, and imports it. Its workflow is new code, unless `code` is given."""
    numbers = count()

    def load(project, name="tasks", *, options="", parameters="user: str", body="return user", code=None, at=None):
        number = next(numbers)
        (folder := tmp_path / (at or str(number))).mkdir(exist_ok=True)
        if project:
            (folder / "pyproject.toml").write_text(f"project.name = '{project}'")
        source = SOURCE.format(options=options, parameters=parameters, body=body, code=code or f"return {number}")
        (file := folder / f"{name.rpartition('.')[2]}.py").write_text(source)
        module = ModuleType(name)
        module.__file__ = str(file)
        monkeypatch.setitem(sys.modules, name, module)
        exec(compile(source, file, "exec"), vars(module))
        return module

    return load


def recording(site):
    site.client._records_name_owners = True
    return site


@pytest.fixture
def site():
    return recording(Site())


def deploy(site, workflow, **options):
    run_blocking(site.client.deploy(workflow, **options))


def adopt(site, module):
    workflows = [module.process.compiled, module.caller.compiled]
    former = run_blocking(name_owners.adopt(site.client, name_owners.of_workflows(workflows, fingerprints(workflows))))
    return [(owner.name, owner.project) for owner in former]


def test_another_projects_worker_is_refused_before_it_changes_anything_even_if_the_owner_is_away(site, load):
    Worker(site, load("billing").notify).disconnect()
    pass_time(site, 60)
    other = load("shipping", parameters="user: str, parcel: int = 0").notify
    with pytest.raises(AlreadyExists, match="notify is defined in the project shipping, .* to the project billing"):
        Worker(site, other)
    assert Worker(site, load("billing", parameters="user: str, cents: int = 0").notify).revision == 2


def test_another_projects_deploy_is_refused_even_by_force(site, load):
    billing, shipping = load("billing"), load("shipping")
    deploy(site, billing.process)
    deploy(site, billing.caller)
    with pytest.raises(DeployError, match="the workflow process is defined in the project shipping.*konik adopt"):
        deploy(site, shipping.process, force=True)
    with pytest.raises(AlreadyExists, match="the workflow process"):
        run_blocking(shipping.process.register(site.client))
    with pytest.raises(DeployError, match="the task notify"):
        deploy(site, shipping.caller)
    with pytest.raises(DeployError, match="the task notify"):
        run_blocking(jobs.plan(site.client, [shipping.notify], ()))
    assert run_blocking(site.start(billing.process).result()) == 0


def test_a_deploy_of_jobs_records_their_owner_and_its_plan_does_not(site, load):
    run_blocking(jobs.plan(site.client, [load("shipping").notify], ()))
    run_blocking(jobs.deploy(site.client, run_blocking(jobs.plan(site.client, [load("billing").notify], ()))))
    with pytest.raises(AlreadyExists, match="belongs to the project billing"):
        Worker(site, load("shipping").notify)


def test_a_client_that_only_starts_jobs_owns_nothing_and_is_not_refused(site, load):
    site.start(load("web").notify, "ada")
    Worker(site, load("billing").notify)
    assert site.call_of(site.start(load("mobile").notify, "ada")).task_def_id.name == "notify"


def test_a_declaration_owns_nothing_and_is_not_refused(site, load):
    deploy(site, load("web", body="...").caller)
    deploy(site, load("web", code="...").process)
    billing = load("billing")
    Worker(site, billing.notify)
    deploy(site, billing.process)
    other = load("mobile", body="...", code="...")
    deploy(site, other.caller)
    deploy(site, other.process)
    assert adopt(site, other) == []


def test_without_a_project_a_copy_in_the_same_folder_replaces_the_workflow(site, load):
    deploy(site, load("", "old", at="shop").process)
    deploy(site, (new := load("", "new", at="shop")).process)
    assert run_blocking(site.start(new.process).result()) == 1
    with pytest.raises(DeployError, match="belongs to the module new"):
        deploy(site, load("", "shipping").process)


def test_a_chosen_name_is_not_refused(site, load):
    for module in (load("billing"), load("mail", options="name='notify'"), load("billing")):
        Worker(site, module.notify)
    deploy(site, load("billing").process)
    deploy(site, load("mail", "other", options="name='process'", code="return 7").process)
    assert run_blocking(site.start(load("billing").process).result()) == 7


@pytest.mark.parametrize("projects", [("billing", "", "billing"), ("", "billing", "")])
def test_a_container_without_the_projects_file_shares_its_names(site, load, projects):
    for project, name in zip(projects, ("tasks", "billing.tasks", "tasks"), strict=True):
        module = load(project, name)
        Worker(site, module.notify)
        deploy(site, module.process)
    with pytest.raises(DeployError, match="belongs to the project billing"):
        deploy(site, load("shipping").process)


@pytest.mark.parametrize(("first", "second"), [("", ""), ("billing", ""), ("", "shipping")])
def test_without_a_project_the_module_decides_for_a_workflow(site, load, first, second):
    deploy(site, load(first, "invoices").process)
    with pytest.raises(DeployError, match="in the module parcels, but that name belongs to the module invoices"):
        deploy(site, load(second, "parcels").process)


def test_a_workflow_moves_within_its_project(site, load):
    for module in (load("billing", "old"), load("billing", "new"), load("", "new", code="return 7")):
        deploy(site, module.process)
    assert run_blocking(site.start(module.process).result()) == 7


def test_a_workflow_without_a_project_moves_if_its_code_stays_and_an_old_worker_can_restart(site, load):
    old = load("", "old", code="return 1")
    deploy(site, old.process)
    deploy(site, load("", "new", code="return 1").process)
    run_blocking(old.process.register(site.client))
    deploy(site, load("", "new", code="return 2").process)
    assert run_blocking(site.start(old.process).result()) == 2


def test_a_script_is_the_module_of_its_file(site, load, monkeypatch):
    deploy(site, load("").process)
    script = load("", code="return 7")
    monkeypatch.setitem(sys.modules, "__main__", script)
    for name in ("__main__", "_konik_tasks", "<run_path>"):
        script.process.function.__module__ = name
        (request,) = name_owners.of_workflows([script.process.compiled], {"process": ""})
        assert request.origins[0].module == "tasks"


def test_a_renamed_project_adopts_its_names(site, load):
    billing, renamed = load("billing"), load("invoicing")
    Worker(site, billing.notify)
    deploy(site, billing.process)
    assert adopt(site, renamed) == [("process", "billing"), ("task:notify", "billing")]
    Worker(site, renamed.notify)
    deploy(site, renamed.process)
    with pytest.raises(AlreadyExists, match="belongs to the project invoicing"):
        Worker(site, billing.notify)


def test_the_command_adopts_the_names_of_a_module_once(load, monkeypatch):
    monkeypatch.setattr(EngineClient, "_records_name_owners", True)
    monkeypatch.setattr(sys, "path", list(sys.path))
    billing = load("billing", "old")
    connect(monkeypatch, Cluster(billing.process, billing.notify))
    load("invoicing", "renamed")
    assert "run `konik adopt .`" in konik("deploy", "renamed", "--yes", code=1).stderr
    assert konik("adopt", "renamed").stdout.splitlines() == [
        "adopted the workflow process from billing",
        "adopted the task notify from billing",
    ]
    assert "process 0.1 is registered" in konik("deploy", "renamed", "--yes").stdout
    assert konik("adopt", "renamed").stdout == "none of this code's names had another owner\n"


def test_a_name_is_free_once_its_last_version_is_deleted(site, load):
    shipping = load("shipping")
    Worker(site, load("billing").notify).disconnect()
    for _ in range(2):
        deploy(site, load("billing").process)
    run_blocking(plans.undeploy(site.client, "process", "0.0"))
    with pytest.raises(DeployError, match="belongs to the project billing"):
        deploy(site, shipping.process)
    run_blocking(plans.undeploy(site.client, "process"))
    run_blocking(plans.undeploy_task(site.client, "notify", force=True))
    assert adopt(site, shipping) == []


def test_a_worker_that_is_refused_for_its_module_does_not_keep_the_name_from_an_older_sdk(load):
    site = Site()
    Worker(site, load("billing", "invoices").notify)
    recording(site)
    with pytest.raises(AlreadyExists, match="a live worker has it from invoices"):
        Worker(site, load("shipping", "parcels").notify)
    Worker(site, load("billing", "invoices").notify)


def test_a_worker_starts_before_the_cluster_is_upgraded(load):
    assert Worker(recording(Site(Engine(active_version=8))), load("billing").notify).revision == 1


def test_a_restart_writes_no_entry(site, load):
    module = load("billing")
    deploy(site, module.process)
    deploy(site, module.caller)
    index = site.engine.index
    for workflow in (module.process, module.caller):
        run_blocking(workflow.register(site.client))
    assert site.engine.index == index


def test_the_test_kit_takes_a_stand_in_and_new_code_from_anywhere(load):
    billing = load("billing")
    kit = Cluster(billing.caller, billing.process, tasks=[load("tests", "fakes", body="return 'fake'").notify])
    kit.deploy(load("", "new", code="return 7").process)
    assert (kit.start(billing.caller).result, kit.start(billing.process).result) == ("fake", 7)


@pytest.mark.parametrize(
    ("resource", "kind"), [("ACL_TASK", PutTaskOwnersRequest), ("ACL_WORKFLOW", PutWorkflowOwnersRequest)]
)
def test_each_name_needs_the_permission_to_register_it(site, resource, kind):
    acl = {"resources": [resource], "allowed_actions": ["WRITE_METADATA"], "name": "own"}
    site.engine.call("PutPrincipal", PutPrincipalRequest(id="shipping", global_acls={"acls": [acl]}))

    def code(*names):
        request = kind(origins=[{"name": name, "project": "shipping"} for name in names], adopts=True)
        return site.engine.answer(kind.__name__.removesuffix("Request"), request, principal="shipping").code

    assert (code("own"), code("own", "other")) == (Code.OK, Code.PERMISSION_DENIED)
