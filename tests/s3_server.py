"""A real S3-compatible server, SeaweedFS, by default on the loopback interface."""

import json
import subprocess
from contextlib import contextmanager, suppress

from tests import programs
from tests.polling import eventually
from tests.ports import free_ports

CREDENTIALS = {"aws_access_key_id": "konik", "aws_secret_access_key": "only-for-this-test"}
START_S_MAX = 90


@contextmanager
def s3_server(directory, bucket, host="127.0.0.1"):
    """Yields the address of a server with that bucket. Only its S3 gateway listens on `host`."""
    programs.require("weed")
    keys = dict(zip(("accessKey", "secretKey"), CREDENTIALS.values(), strict=True))
    identity = {"name": "konik", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
    (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
    flags = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
    ports = dict(zip(flags, free_ports(len(flags)), strict=True))
    command = ["weed", "server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-s3.config=s3.json"]
    command += ["-s3.port.iceberg=0", "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=20"]
    command += ["-volume.minFreeSpace=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
    command += [f"-s3.ip.bind={host}", *(f"-{flag}={port}" for flag, port in ports.items())]
    with (directory / "log").open("w") as log, subprocess.Popen(command, cwd=directory, stderr=log) as server:
        try:
            url = f"http://{host}:{ports['s3.port']}"
            create_bucket(url, bucket, lambda: server.poll() is None, directory / "log")
            yield url
        finally:
            server.kill()


def s3_client(url):
    import boto3
    from botocore.config import Config

    config = Config(retries={"max_attempts": 0})
    return boto3.client("s3", endpoint_url=url, region_name="us-east-1", config=config, **CREDENTIALS)


def create_bucket(url, bucket, is_running, log):
    from botocore.exceptions import BotoCoreError, ClientError

    s3 = s3_client(url)

    def create():
        assert is_running(), log.read_text()[-2000:]
        with suppress(BotoCoreError, ClientError):
            return s3.create_bucket(Bucket=bucket)

    eventually(create, "the bucket is created", START_S_MAX, lambda: log.read_text()[-2000:], pause=0.5)


def s3_variables(endpoint):
    """Returns the endpoint and the credentials, so that no library looks for them elsewhere."""
    settings = CREDENTIALS | {"aws_endpoint_url": endpoint, "aws_region": "us-east-1", "aws_allow_http": "true"}
    return {name.upper(): value for name, value in settings.items()}


def use_s3(endpoint, monkeypatch):
    for name, value in s3_variables(endpoint).items():
        monkeypatch.setenv(name, value)
