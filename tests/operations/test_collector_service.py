"""The command of the collector's systemd unit, which the chart runs too, collects every tenant."""

import asyncio
import re
from datetime import timedelta

import pytest

from konik.api.pb.security_pb2 import PutTenantRequest, Tenant
from konik.sdk import SettingError, SyncClient
from konik.sdk.client.tenant_watch import for_every_tenant
from konik.testing import Cluster as Kit
from tests.operations.services import PROGRAMS, SYSTEMD, running
from tests.polling import eventually
from tests.processes.commands import done
from tests.processes.server_processes import Cluster


@pytest.mark.slow
def test_the_unit_collects_every_tenant_and_stops_cleanly(tmp_path):
    [command] = re.findall(r"^ExecStart=/opt/konik/bin/(.*)", (SYSTEMD / "konik-collector.service").read_text(), re.M)
    script = f'set -a; . "$0"; KONIK_OBJECTS=$1 KONIK_SERVERS=$2; unset KONIK_CERTIFICATES; exec {command}'
    with Cluster(tmp_path, 1) as cluster:
        [server] = cluster.bootstrap().addresses
        done("call", "PutTenant", "id=shop", "--server", server)
        with running(["sh", "-c", script, SYSTEMD / "collector.env", tmp_path / "objects", server], PROGRAMS) as unit:
            for tenant in ("default", "shop"):
                with SyncClient(server, tenant=tenant) as client:
                    eventually(client.subscriptions, f"the collector of {tenant} has subscribed", 60)
    assert unit.returncode == 0


@pytest.mark.asyncio
async def test_a_later_tenant_is_found_and_one_that_fails_stops_no_other(monkeypatch, caplog):
    cluster, started = Kit(), []
    client = cluster.client()

    def client_of(tenant):
        started.append(tenant)
        return cluster.client()

    async def job(_):
        if started[-1] == "shop":
            raise SettingError("its location is another cluster's")
        await asyncio.Event().wait()

    async def sleep(_):
        await asyncio.sleep(0.01)
        if started.count("shop") == 2:
            raise asyncio.CancelledError
        await client.call("PutTenant", PutTenantRequest(id="shop"), Tenant, timeout_s=timedelta(seconds=1))

    monkeypatch.setattr(client.clock, "sleep", sleep)

    with pytest.raises(asyncio.CancelledError):
        await for_every_tenant(client, client_of, job)
    assert started == ["default", "shop", "shop"]
    assert "Tenant shop has failed" in caplog.text
