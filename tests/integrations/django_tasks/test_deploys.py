"""Django's tasks while their workers are replaced."""

import ast
import secrets
import shlex
import signal
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

import pytest

from konik.api.pb.security_pb2 import ACL_ALL_RESOURCES, ACL_TASK, ALL_ACTIONS, READ, Principal, PutPrincipalRequest
from konik.sdk import SyncClient
from tests.integrations.commands import Project, Running
from tests.polling import eventually
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

SETTINGS = """
INSTALLED_APPS = ["django_tasks", "shop"]
DATABASES = {{"default": {{"ENGINE": "django.db.backends.sqlite3", "NAME": "db", "CONN_MAX_AGE": None}}}}
TASKS = {{"default": {{"BACKEND": "konik.sdk.django.TaskBackend", "QUEUES": {queues}, "OPTIONS": {options}}}}}
"""
TASKS = """
import ctypes, os, time
from django.db import connections
from django_tasks import signals, task
from konik.sdk import task_context

def on_finished(task_result, **_):
    print("finished as", task_result.status)

signals.task_finished.connect(on_finished)

@task
def name():
    return task_context().task

@task
def export(swallows=False):
    try:
        print("exporting")
        while not os.path.exists("released"):
            time.sleep(0.02)
    except BaseException:
        if not swallows:
            raise
"""
ADDED = """
@task
def added():
    return task_context().task
"""
CALLER = """
import sys, time, django
django.setup()
from django_tasks import default_task_backend
from shop.tasks import *

def state(id):
    result = default_task_backend.get_result(id)
    return str(result.status), result.attempts, len(result.errors)

def finished(id):
    while not (result := default_task_backend.get_result(id)).is_finished:
        time.sleep(0.05)
    return result

def value(result):
    return finished(result.id).return_value

print(repr(eval(sys.argv[1])))
"""


class Shop(Project):
    def __init__(self, folder: Path, server: str) -> None:
        super().__init__(folder, server)
        self.prefix = f"p{secrets.token_hex(4)}"
        self.environment |= {"DJANGO_SETTINGS_MODULE": "settings", "PYTHONDONTWRITEBYTECODE": "1"}
        for name, text in {"shop/__init__.py": "", "shop/tasks.py": TASKS, "caller.py": CALLER}.items():
            self.write(name, text)
        self.configure()

    def configure(self, queues=("default", "mail"), **options) -> None:
        self.write("settings.py", SETTINGS.format(queues=list(queues), options={"prefix": self.prefix, **options}))

    def ask(self, expression: str):
        output = self.run(f"python caller.py {shlex.quote(expression)}")
        return ast.literal_eval(output.replace(f"{self.prefix}-", ""))

    @contextmanager
    def worker(self, options: str = "") -> Generator[Running]:
        line = f"konik worker shop.tasks {options}"
        with self.running(line, secrets.token_hex(4)) as worker:
            worker.expect("working on")
            yield worker
            worker.process.terminate()
            worker.process.wait(60)


@pytest.fixture
def shop(tmp_path, konik_server):
    return Shop(tmp_path, konik_server)


def test_an_old_worker_fails_no_call_of_a_new_task(shop):
    with shop.worker() as old:
        shop.write("shop/tasks.py", ADDED, "a")
        early = shop.ask("added.enqueue().id")
        old.expect("shop.tasks.added is not a Django task that this worker has imported")
        eventually(lambda: shop.ask(f"state({early!r})") == ("READY", 0, 0), "the call waits")
        with shop.worker():
            names = shop.ask("set(map(value, [added.enqueue() for _ in range(20)]))")
            assert names == {"default--shop-tasks-added"}
            assert "--shop-tasks-added" not in old.output and "finished as" not in old.output
            old.process.terminate()
            assert shop.ask(f"state(finished({early!r}).id)") == ("SUCCESSFUL", 1, 0)


def test_queued_calls_follow_a_task_to_another_queue_and_module(shop):
    shop.write("shop/tasks.py", ADDED, "a")
    with shop.worker():
        pass
    queued = shop.ask("name.enqueue().id, added.enqueue().id")
    shop.write("shop/moved.py", f"from shop.tasks import task, task_context\n{ADDED}")
    shop.write("shop/tasks.py", TASKS.replace("@task", "@task(queue_name='mail')") + "from shop.moved import added")
    with shop.worker("--until-empty") as worker:
        assert worker.process.wait(90) == 0
    names = shop.ask(f"[finished(id).return_value for id in {queued}]")
    assert names == ["default--shop-tasks-name", "default--shop-tasks-added"]


def test_without_a_list_of_queues_the_declared_ones_are_served(shop):
    shop.configure(queues=[])
    for function, queue in (("bill", "e-mail"), ("clash", "e_mail"), ("odd", "?")):
        shop.write(
            "shop/tasks.py", ADDED.replace("@task", f"@task(queue_name={queue!r})").replace("added", function), "a"
        )
    with shop.worker() as worker:
        names = shop.ask("value(bill.enqueue()), value(name.using(queue_name='e-mail').enqueue())")
        assert names == ("e-mail--shop-tasks-bill", "e-mail")
        listed = shop.run(f"konik list {shop.prefix}-e-mail --where function=shop.tasks.name")
        assert "function=shop.tasks.name" in listed
        assert "does not serve the queue 'e_mail'" in worker.output and "does not serve the queue '?'" in worker.output


def test_a_worker_of_one_queue_leaves_the_other_declared_ones(shop):
    shop.configure(queues=[])
    shop.write("shop/tasks.py", ADDED.replace("@task", "@task(queue_name='gpu')"), "a")
    with shop.worker("--queue default"):
        state, failed = shop.ask("state((added.enqueue().id, id := finished(name.enqueue(1).id).id)[0]), id")
    assert state == ("READY", 0, 0)
    assert failed in shop.run(f"konik list {shop.prefix}-default --status failed --output json")


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("options", "swallows", "errors"), [("--processes 1", False, 0), ("--processes 1", True, 0), ("", False, 1)]
)
def test_a_task_with_retries_survives_sigterm(shop, options, swallows, errors):
    shop.configure(retries=1)
    id, restarts = shop.ask(f"export.enqueue({swallows}).id"), 2 - errors
    for attempts in range(1, restarts + 1):
        with shop.worker(f"--grace 0.1s {options}") as worker:
            worker.expect("exporting")
        assert "finished as" not in worker.output and "ERROR" not in worker.output
        assert shop.ask(f"state({id!r})") == ("READY", attempts, errors)
    shop.write("released", "")
    with shop.worker(options) as worker:
        assert shop.ask(f"state(finished({id!r}).id)") == ("SUCCESSFUL", restarts + 1, errors)
        assert worker.output.count("finished as") == 1


@pytest.mark.parametrize("swallows", [False, True])
def test_a_task_without_retries_is_not_repeated_after_sigterm(shop, swallows):
    id = shop.ask(f"export.enqueue({swallows}).id")
    with shop.worker("--grace 0.1s --processes 1") as worker:
        worker.expect("exporting")
    assert shop.ask(f"state({id!r})") == ("FAILED", 1, 1) and "finished as FAILED" in worker.output


def test_the_task_of_a_killed_worker_is_retried(shop):
    shop.configure(retries=1)
    with shop.worker("--id doomed") as doomed:
        id = shop.ask("export.enqueue().id")
        doomed.expect("exporting")
        doomed.process.send_signal(signal.SIGKILL)
    shop.write("released", "")
    with shop.worker():
        assert "doomed has stopped responding" in shop.ask(f"finished({id!r}).errors[0].traceback")
        assert shop.ask(f"state({id!r})") == ("SUCCESSFUL", 2, 1)


SHORT_TIMEOUT = """
@task
def crunch():
    ctypes.PyDLL(None).sleep(8)
    from konik.sdk.transport.pool import _PROCESS
    return _PROCESS.has_used_grpc

def start_with_short_timeout():
    from datetime import timedelta
    from konik.sdk.django.execution import shared_client
    from konik.sdk.django.results import Call

    carrier = crunch.get_backend()._carrier("default").options(timeout=timedelta(seconds=4))
    return shared_client().start(carrier, crunch.module_path, Call([], {}, "default", "default", 0, None, 0).dumps())
"""


@pytest.mark.parametrize(("options", "retries"), [("--processes 1", 0), ("", 1)])
def test_a_task_may_hold_the_gil_beyond_the_timeout_and_a_child_needs_no_client(shop, options, retries):
    shop.configure(retries=retries)
    shop.write("shop/tasks.py", SHORT_TIMEOUT, "a")
    with shop.worker(options) as worker:
        has_client, state = shop.ask("value(run := start_with_short_timeout()), state(run.id)")
        assert (has_client, state) == (not options, ("SUCCESSFUL", 1, 0))
        assert worker.output.count("finished as SUCCESSFUL") == 1


@pytest.mark.parametrize("options", ["", "--processes 1"])
def test_konik_logs_one_error_for_a_failed_task(shop, options):
    shop.configure(retries=1)
    shop.write("shop/tasks.py", "import logging\nlogging.basicConfig()", "a")
    with shop.worker(options) as worker:
        assert shop.ask("state(finished(name.enqueue('surplus').id).id)") == ("FAILED", 2, 2)
    (error,) = [line for line in worker.output.splitlines() if line.startswith("ERROR:konik")]
    assert "shop-tasks-name" in error and "TypeError" in error


QUERIES = """
import threading
eight = threading.Barrier(8)

def query():
    connections["default"].ensure_connection()
    eight.wait(60)
    time.sleep(0.1)
    return id(connections["default"])
""" + "".join(f"@task\ndef query{number}():\n    return query()\n" for number in range(12))


def test_the_tasks_of_a_queue_share_eight_slots_and_connections(shop):
    shop.write("shop/tasks.py", QUERIES, "a")
    with shop.worker():
        pass
    ids = shop.ask("[globals()[f'query{number % 12}'].enqueue().id for number in range(48)]")
    with shop.worker():
        assert len(shop.ask(f"{{finished(id).return_value for id in {ids}}}")) == 8


@pytest.mark.parametrize(("kind", "name"), [("name", "default"), ("prefix", "default--shop-tasks-name")])
def test_acls_for_a_queues_task_keep_working(tmp_path, kind, name):
    with Cluster(tmp_path / "cluster", 1) as cluster, SyncClient(cluster.bootstrap().addresses) as client:
        shop = Shop(tmp_path, cluster.addresses[0])
        shop.configure(queues=["default"])
        with shop.worker():  # It registers the names that the others may not use.
            pass
        everything = {"resources": [ACL_ALL_RESOURCES], "allowed_actions": [ALL_ACTIONS]}
        narrow = [everything | {kind: f"{each}{shop.prefix}-default"} for each in ("", "task:")]
        narrow.append({"resources": [ACL_TASK], "allowed_actions": [READ]})  # ListTaskRuns is about no single name.
        for id, acls in (("admin", [everything]), ("anonymous", narrow)):
            request = PutPrincipalRequest(id=id, global_acls={"acls": acls}, overwrite=True)
            client.wait_for(client.client.call("PutPrincipal", request, Principal))
        with shop.worker():
            assert shop.ask("value(name.enqueue())") == name


CLOSING = """
import gc
from konik.sdk.worker import executors

gc.disable()
executors.IDLE_THREAD_S = 0.1

@task
def connect():
    connections["default"].ensure_connection()
    connections["default"]._close = lambda: print("the connection is closed")
"""


@pytest.mark.parametrize("options", ["", "--processes 1 --max-attempts-per-child 1"])
def test_a_thread_or_child_that_exits_closes_its_connection(shop, options):
    shop.write("shop/tasks.py", CLOSING, "a")
    with shop.worker(options) as worker:
        shop.ask("value(connect.enqueue())")
        worker.expect("the connection is closed")
