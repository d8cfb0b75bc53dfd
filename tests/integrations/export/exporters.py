"""`konik export` as a process, in a tenant of its own, and the guide's commands."""

import asyncio
import os
import re
import shlex
import signal
import uuid
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from konik.api.pb.security_pb2 import PutTenantRequest, Tenant
from konik.sdk import Run, SyncClient, ThreadBuilder, Workflow
from konik.sdk.ids import wf_run_id
from tests.polling import eventually
from tests.processes.fork_server import KONIK, ForkedProcess

GUIDE = (Path(__file__).parents[3] / "docs" / "guides" / "export.md").read_text()
WAIT_SECONDS_MAX = 90.0


def blocks(language: str) -> str:
    return "\n".join(re.findall(rf"^```{language}\n(.*?)^```$", GUIDE, re.MULTILINE | re.DOTALL))


def documented(address: str, actual: str) -> list[str]:
    """Returns the arguments of the guide's command that names `address`, with `actual` in its place."""
    (line,) = (line for line in blocks("sh").splitlines() if address in line)
    return shlex.split(line.replace(address, actual))[2:]


def guide_program() -> dict[str, Any]:
    exec(blocks("python"), names := {})
    return names


class Exporter:
    """A running exporter."""

    def __init__(self, arguments: Sequence[str], directory: Path, variables: dict[str, str]) -> None:
        self._log = directory / f"{uuid.uuid4().hex}.log"
        command = (*KONIK, "export", *arguments)
        with self._log.open("wb") as log:
            self.process = ForkedProcess(command, cwd=directory, env=os.environ | variables, stdout=log, stderr=log)

    @property
    def log(self) -> str:
        return self._log.read_text()

    def logs(self, text: str) -> "Exporter":
        """Waits for a line."""
        eventually(
            lambda: text in self.log or self.process.poll() is not None, text, WAIT_SECONDS_MAX, lambda: self.log
        )
        assert text in self.log, self.log
        return self

    def ready(self) -> "Exporter":
        return self.logs("exporting the subscription")

    def exit_code(self) -> int:
        code = self.process.wait(WAIT_SECONDS_MAX)
        assert "Traceback" not in self.log and "never retrieved" not in self.log, self.log
        return code

    def terminate(self) -> None:
        self.process.send_signal(signal.SIGTERM)
        assert self.exit_code() == 0 and "unconfirmed: 0\n" in self.log, self.log

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def _count(wf: ThreadBuilder) -> None:
    wf.declare_str("text").as_public()
    count = wf.declare_int("count", 0).as_public()
    wf.sleep(1)
    count.assign(1)


class Site:
    """A tenant, with a workflow `count` whose runs finish without a worker."""

    def __init__(self, server: str, directory: Path) -> None:
        self.server, self.directory, self.tenant = server, directory, f"t{uuid.uuid4().hex[:12]}"
        with SyncClient(server) as default:
            default.wait_for(default.client.call("PutTenant", PutTenantRequest(id=self.tenant), Tenant))
        self.client = SyncClient(server, tenant=self.tenant)
        self.client.wait_for(Workflow("count", _count).register(self.client.client))
        self._exporters: list[Exporter] = []

    def export(self, *arguments: str, **variables: str) -> Exporter:
        own = {"KONIK_SERVERS": self.server, "LHC_TENANT_ID": self.tenant, "no_proxy": "127.0.0.1"}
        self._exporters.append(Exporter(arguments, self.directory, own | variables))
        return self._exporters[-1]

    def run(self, *ids: str, text: str = "") -> None:
        """Starts runs, and waits until they have finished."""
        client = self.client.client

        async def run(id: str) -> None:
            await client.run_wf("count", {"text": text}, id=id)
            await Run(client, wf_run_id(id), object).ended(WAIT_SECONDS_MAX)

        async def run_all() -> None:
            await asyncio.gather(*map(run, ids))

        self.client.wait_for(run_all())

    def waiting(self, subscription: str) -> int:
        return next(each.waiting for each in self.client.subscriptions() if each.name == subscription)

    def catch_up(self, subscription: str) -> None:
        """Waits until every change is acknowledged."""
        why_not = lambda: self._exporters[-1].log  # noqa: E731
        eventually(lambda: not self.waiting(subscription), "all is acknowledged", WAIT_SECONDS_MAX, why_not)

    def close(self) -> None:
        for exporter in self._exporters:
            exporter.kill()
        self.client.close()
