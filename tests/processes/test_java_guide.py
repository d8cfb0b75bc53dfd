"""The guide to other languages works as it is written, with LittleHorse's Java client and a real node."""

import os
import runpy
import shlex
import shutil
import subprocess
import sys
from decimal import Decimal
from textwrap import indent

import pytest

from konik.sdk import SyncClient, from_environment
from tests import programs
from tests.processes.documents import blocks
from tests.processes.example_builds import EXAMPLE, QUICK_JIT, RUN_SECONDS_MAX, installed

GUIDE = "docs/guides/other-languages.md"
POM = EXAMPLE / "payments" / "pom.xml"


def typed(line, directory):
    program, *arguments = shlex.split(line)
    command = [os.path.join(os.path.dirname(sys.executable), program), *arguments]
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=RUN_SECONDS_MAX)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_guide_runs_the_generators_as_the_example_does():
    (plugin,), (install, generate) = blocks(GUIDE, "xml"), blocks(GUIDE, "sh")[-1].splitlines()
    assert indent(plugin, " " * 6) in POM.read_text()
    assert install.split()[-1].replace("@", " ") in (EXAMPLE / "shipping" / "go.mod").read_text()
    assert generate.removeprefix("go tool ") in (EXAMPLE / "Makefile").read_text()


@pytest.mark.slow
def test_a_java_worker_serves_the_task_of_a_python_workflow(shared_cluster, tmp_path):
    source, directory = tmp_path / "source", tmp_path / "project"
    (source / "src/main/java").mkdir(parents=True)
    (source / "src/main/java/Quotes.java").write_text(*blocks(GUIDE, "java"))
    (source / "shipping.py").write_text(*blocks(GUIDE, "python"))
    shutil.copy(POM, source)
    deploy, schema, run = "".join(blocks(GUIDE, "sh")[:-1]).splitlines()
    guide = runpy.run_path(str(source / "shipping.py"))
    ship, parcel = guide["ship"], guide["Parcel"]

    typed(deploy, source)
    command, file = schema.split(" > ")
    (source / file).write_text(typed(command, source))
    installed(source, directory, "mvn", "-q", "-B", "compile", "dependency:build-classpath", "-Dmdep.outputFile=jars")

    host, _, port = shared_cluster.addresses[0].partition(":")
    java = (programs.require("java"), QUICK_JIT, "-cp", f"target/classes:{(directory / 'jars').read_text()}", "Quotes")
    worker = subprocess.Popen(java, cwd=directory, env=os.environ | {"LHC_API_HOST": host, "LHC_API_PORT": port})
    try:
        assert "post to Bonn for 5.00" in typed(run, directory)
        with SyncClient(**from_environment()) as client:

            def shipped(*fields):
                return client.start(ship, parcel(*fields)).result(timeout=RUN_SECONDS_MAX)

            assert shipped("Köln <😀>", 0) == "post to Köln <😀> for 4.00"
            assert shipped("Bonn", -(2**60) - 8) == f"post to Bonn for {Decimal(399 - 2**57).scaleb(-2)}"
            assert shipped("Bonn", 30_001) == "the limit is 30000 g"
    finally:
        worker.kill()
        worker.wait()
