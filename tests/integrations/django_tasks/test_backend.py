"""The backend for Django's tasks, with a real node and `konik worker`: the backport, Django 6, and both."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.house.distribution import wheel as wheel
from tests.integrations.commands import Project
from tests.polling import eventually

pytestmark = pytest.mark.slow

OUTSIDE_APPS = """
from {framework} import task

@task
def chore():
    return "done"
"""


def project_in(folder: Path, server: str, framework: str = "django_tasks") -> Project:
    project = Project(shutil.copytree(Path(__file__).with_name("project"), folder / "project"), server)
    project.environment |= {"DJANGO_SETTINGS_MODULE": "settings", "PREFIX": folder.name.replace("_", "-")}
    project.environment["FRAMEWORK"] = framework
    return project


def evaluate(project: Project, code: str) -> str:
    imports = "from shop.tasks import *; from promises import until"
    return project.run(f'python -m django shell -v 0 -c "{imports}; print({code})"').strip()


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("framework", "installed", "options"),
    [
        ("django_tasks", "", ""),
        ("django_tasks", "", "--processes 3"),
        ("django.tasks", "django==6.1.4", "--processes 3"),
        ("django.tasks", "django==6.1.4 django-tasks==0.12.0", ""),
        ("django_tasks", "django==6.1.4 django-tasks==0.12.0", ""),
    ],
)
def test_the_promises_of_the_framework_hold(framework, installed, options, tmp_path, konik_server, request):
    project = project_in(tmp_path, konik_server, framework)
    if installed:
        uv, programs = [sys.executable, "-m", "uv", "--quiet", "--system-certs"], tmp_path / "environment" / "bin"
        subprocess.run([*uv, "venv", "--python", sys.executable, programs.parent], check=True)
        packages = (request.getfixturevalue("wheel"), *installed.split())
        subprocess.run([*uv, "pip", "install", "--python", programs / "python", *packages], check=True)
        project.environment["PATH"] = f"{programs}{os.pathsep}{project.environment['PATH']}"
    project.write("chores.py", OUTSIDE_APPS.format(framework=framework))
    del project.environment["KONIK_SERVERS"]
    with project.running(f"konik worker . --id w --server {konik_server} {options}") as worker:
        project.environment["KONIK_SERVERS"] = konik_server
        worker.expect("working on")
        assert "Ran 0" not in project.run("python -m django test promises")
        assert evaluate(project, "until(__import__('chores').chore.enqueue()).return_value") == "done"


def test_a_long_task_outlives_the_timeout_and_a_killed_worker_fails_its_task(tmp_path, konik_server):
    """Both wait for the same 60 s, after which the cluster gives up a silent attempt."""
    project = project_in(tmp_path, konik_server)
    long = evaluate(project, "wait_for.using(queue_name='e_mail').enqueue('released').id")
    with project.running("konik worker . --queue e_mail") as survivor:
        eventually(lambda: "task_started" in (project.folder / f"{long}.signals").read_text(), "the task runs", 90)
        with project.running("python -m konik.sdk.cli worker . --queue default --id doomed") as doomed:
            doomed.expect("working on")
            lost = evaluate(project, "wait_for.enqueue('never').id")
            eventually(lambda: "task_started" in (project.folder / f"{lost}.signals").read_text(), "the task runs", 90)
            doomed.process.send_signal(signal.SIGKILL)
        assert "doomed has stopped responding" in evaluate(project, f"until(wait_for.get_result('{lost}')).errors")
        project.write("released", "")
        assert evaluate(project, f"until(wait_for.get_result('{long}')).status") == "SUCCESSFUL", survivor.output
