"""A worker as a container's first process."""

import signal
import subprocess
import sys

import psutil
import pytest

from tests.polling import eventually

pytestmark = pytest.mark.slow

CONTAINER = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child"]

APPLICATION = """
import asyncio, os, subprocess, time
from contextlib import contextmanager
from konik.sdk import Client, Interceptor, Worker, task

def leave_an_orphan():
    own = subprocess.Popen("exit 7", shell=True)
    orphan = int(subprocess.check_output("sleep 0.1 & echo $!", shell=True))
    while os.path.exists(f"/proc/{orphan}"):
        time.sleep(0.01)
    open(f"reaped beside status {own.wait()}", "w").close()
    time.sleep(600)

class InChild(Interceptor):
    @contextmanager
    def around_process(self):
        yield leave_an_orphan()

@task
def job() -> None:
    pass

async def main():
    await Worker(Client("127.0.0.1:1"), [job], processes=1, interceptors=[InChild()])._start_children()

if __name__ == "__main__":
    asyncio.run(main())
elif __name__ == "app":
    leave_an_orphan()
"""


@pytest.mark.parametrize("command", ["-m konik.sdk.cli worker app", "app.py"])
def test_orphans_are_reaped_and_a_subprocess_keeps_its_exit_status(tmp_path, command):
    if subprocess.run(" ".join([*CONTAINER, "true"]), shell=True, capture_output=True).returncode:
        pytest.skip("needs the right to create namespaces")
    (tmp_path / "app.py").write_text(APPLICATION)
    with subprocess.Popen([*CONTAINER, sys.executable, *command.split()], cwd=tmp_path) as container:
        try:
            eventually((tmp_path / "reaped beside status 7").exists, "the orphan is reaped", 60)
            if "worker" in command:
                psutil.Process(container.pid).children()[0].terminate()
                assert container.wait(60) == 128 + signal.SIGTERM
        finally:
            container.kill()
