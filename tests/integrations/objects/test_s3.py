"""Stored values in a real S3-compatible server, SeaweedFS, through a real node and a real worker."""

import asyncio
import hashlib
import os
import time
from typing import Annotated

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.objectstore import names as object_names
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
from tests.s3_server import CREDENTIALS, s3_server, use_s3

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]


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


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    with s3_server(tmp_path_factory.mktemp("s3"), "values") as url:
        yield url


@pytest.fixture
def bucket(endpoint, monkeypatch):
    """Configures the process through the environment, and returns the test's own view of the bucket."""
    from obstore.store import S3Store

    use_s3(endpoint, monkeypatch)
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
        assert await collect_objects(client, follow=False) == 0
        monkeypatch.setattr(object_names, "now", lambda: time.time() + 24 * 86_400)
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
