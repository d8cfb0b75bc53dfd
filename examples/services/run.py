"""Builds the services, and runs them with three nodes behind nginx until Ctrl-C."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

HERE = Path(__file__).resolve().parent
KONIK = (sys.executable, "-m", "konik.sdk.cli")
PROGRAMS = ("make", "java", "mvn", "go", "node", "npm", "nginx")
HTTP_OFFSET = 2000
"""From a node's client port to its HTTP port, in `konik dev`."""


def nginx(directory: Path, port: int) -> list[str]:
    """Returns the command that runs deploy/nginx/konik.conf on `port`, for nodes on the three ports after it."""
    balancer = (HERE.parents[1] / "deploy" / "nginx" / "konik.conf").read_text()
    for number, host in enumerate(("127.0.0.1", "konik-1.example.org", "konik-2.example.org", "konik-3.example.org")):
        balancer = balancer.replace(f"{host}:2443", f"127.0.0.1:{port + number + HTTP_OFFSET}")
        balancer = balancer.replace(f"{host}:2023", f"127.0.0.1:{port + number}")
    file = directory / "nginx.conf"
    file.write_text(f"include /etc/nginx/modules-enabled/*.conf;\nevents {{}}\n{balancer}")
    return ["nginx", "-e", "stderr", "-c", str(file), "-g", f'daemon off; pid "{directory}/nginx.pid";']


def main(port: int, stack: ExitStack) -> str:
    """Returns an error message, unless it is interrupted."""
    processes: list[subprocess.Popen[str]] = []

    def start(*command: str, **options: Any) -> subprocess.Popen[str]:
        # In sessions of their own, the processes get no Ctrl-C, and stop in reverse order.
        process = subprocess.Popen(command, text=True, start_new_session=True, **options)
        stack.callback(process.communicate)
        stack.callback(process.terminate)
        processes.append(process)
        return process

    os.chdir(HERE)
    os.environ["PATH"] += f"{os.pathsep}/usr/sbin"
    if missing := [each for each in PROGRAMS if not shutil.which(each)]:
        return f"Install {', '.join(missing)} first. {HERE / 'README.md'} lists the versions."
    print("Building the services", flush=True)
    if subprocess.run(["make", "-s", f"PYTHON={sys.executable}"]).returncode:
        return "The build failed."

    start(*nginx(Path(stack.enter_context(TemporaryDirectory())), port))
    cluster = start(*KONIK, "dev", "--nodes", "3", "--port", str(port + 1), stdout=subprocess.PIPE)
    if not any(line.startswith("ready") for line in cluster.stdout or ()):
        return "`konik dev` did not start."
    if processes[0].poll() is not None:  # Another cluster may have its port.
        return "nginx did not start. It needs the stream module, and a free --port."
    if subprocess.run([*KONIK, "deploy", "shop.py", "--yes", "--server", f"127.0.0.1:{port}"]).returncode:
        return "The deploy failed."

    url = f"http://127.0.0.1:{port + HTTP_OFFSET}"
    print(f"The console is at {url}", flush=True)
    os.environ.update(LHC_API_HOST="127.0.0.1", LHC_API_PORT=str(port), LHC_GRPC_KEEPALIVE_TIME_MS="10000")
    libraries = Path("payments/target/classpath").read_text()
    start("java", "-cp", f"payments/target/classes{os.pathsep}{libraries}", "Payments")
    start("shipping/build/worker")
    for program in ("worker", "storefront"):
        start("node", f"storefront/build/{program}.js", env=os.environ | {"KONIK_URL": url})
    while not (stopped := [each for each in processes if each.poll() is not None]):
        time.sleep(0.5)
    return f"A process has stopped: {stopped[0]}"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=2023, help="nginx's port; the nodes take the next three")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    with suppress(KeyboardInterrupt), ExitStack() as stack:
        sys.exit(main(parser.parse_args().port, stack))
