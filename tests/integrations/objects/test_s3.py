"""Stored values in a real S3-compatible server, SeaweedFS, through a real node and a real worker."""

import asyncio
import hashlib
import json
import os
import socket
import subprocess
import time
from contextlib import ExitStack
from typing import Annotated

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import (
    Client,
    Sealed,
    Stored,
    ValueAccessError,
    Worker,
    collect_objects,
    configure_values,
    task,
    workflow,
)
from konik.sdk.values import object_names
from tests import programs

pytestmark = [pytest.mark.thorough, pytest.mark.asyncio]

CREDENTIALS = {"aws_access_key_id": "konik", "aws_secret_access_key": "only-for-this-test"}
START_S_MAX = 90

Video = Annotated[bytes, Stored()]
PrivateVideo = Annotated[bytes, Stored(), Sealed()]


@task
async def reverse(video: Video) -> PrivateVideo:
    return video[::-1]


@task
def checksum(video: PrivateVideo) -> str:
    return hashlib.sha256(video).hexdigest()


@workflow
async def publish(video: Video) -> tuple[PrivateVideo, str]:
    private = await reverse(video)
    return private, checksum(private)


def free_ports(count):
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    """The address of a server with the bucket `values`."""
    programs.require("weed")
    directory = tmp_path_factory.mktemp("s3")
    keys = dict(zip(("accessKey", "secretKey"), CREDENTIALS.values(), strict=True))
    identity = {"name": "konik", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
    (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
    flags = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
    ports = dict(zip(flags, free_ports(len(flags)), strict=True))
    command = ["weed", "server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-s3.config=s3.json"]
    command += ["-s3.port.iceberg=0", "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=20"]
    command += ["-volume.minFreeSpace=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
    command += [f"-{flag}={port}" for flag, port in ports.items()]
    with (directory / "log").open("w") as log, subprocess.Popen(command, cwd=directory, stderr=log) as server:
        try:
            url = f"http://127.0.0.1:{ports['s3.port']}"
            create_bucket(url, lambda: server.poll() is None, directory / "log")
            yield url
        finally:
            server.kill()


def create_bucket(url, is_running, log):
    import boto3
    from botocore.config import Config
    from botocore.exceptions import BotoCoreError, ClientError

    s3 = boto3.client(
        "s3", endpoint_url=url, region_name="us-east-1", config=Config(retries={"max_attempts": 0}), **CREDENTIALS
    )
    deadline = time.monotonic() + START_S_MAX
    while True:
        try:
            return s3.create_bucket(Bucket="values")
        except (BotoCoreError, ClientError):
            assert is_running() and time.monotonic() < deadline, log.read_text()[-2000:]
            time.sleep(0.5)


@pytest.fixture
def bucket(endpoint, monkeypatch):
    """Configures the process through the environment, and returns the test's own view of the bucket."""
    from obstore.store import S3Store

    settings = CREDENTIALS | {"aws_endpoint_url": endpoint, "aws_region": "us-east-1", "aws_allow_http": "true"}
    for name, value in settings.items():
        monkeypatch.setenv(name.upper(), value)
    monkeypatch.setenv("KONIK_OBJECTS", "s3://values/production")
    configure_values(keys={"one": os.urandom(32)})
    yield S3Store("values", prefix="production", endpoint=endpoint, client_options={"allow_http": True}, **CREDENTIALS)
    configure_values()


def sizes_in(bucket):
    return sorted(each["size"] for page in bucket.list("default/runs") for each in page)


async def test_100_megabytes_pass_through_a_run_and_are_removed_after_it(konik_server, bucket, monkeypatch):
    video = os.urandom(100_000_000)
    async with Client(konik_server) as client:
        await client.deploy(publish)
        async with Worker(client, publish.tasks):
            run = await client.start(publish, video)
            private, digest = await run.result(timeout=180)
            kept = await client.start(publish, b"live")
            await kept.ended(timeout=60)

        assert digest == hashlib.sha256(video[::-1]).hexdigest() == hashlib.sha256(private).hexdigest()
        assert (await run.ended()).ByteSize() < 2_000
        assert sizes_in(bucket) == [4, 52, 100_000_000, 100_000_048]

        monkeypatch.setattr(object_names, "now", lambda: time.time() + 8 * 86_400)
        assert await collect_objects(client, follow=False) == 0
        await client.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id=run.id)), Empty)
        assert await collect_objects(client, follow=False) == 2

        assert sizes_in(bucket) == [4, 52]
        assert (await kept.result())[0] == b"evil"
        await asyncio.to_thread(bucket.delete, [each["path"] for page in bucket.list("default/runs") for each in page])
        with pytest.raises(ValueAccessError, match="is not in s3://values/production"):
            await kept.result()


async def test_a_store_that_refuses_the_credentials_is_reported(konik_server, endpoint):
    from obstore.store import S3Store

    wrong = CREDENTIALS | {"aws_secret_access_key": "wrong"}
    configure_values(objects=S3Store("values", endpoint=endpoint, client_options={"allow_http": True}, **wrong))
    try:
        async with Client(konik_server) as client:
            with pytest.raises(ValueAccessError, match="the object store S3Store has failed: .*403"):
                await client.start(publish, b"video")
    finally:
        configure_values()
