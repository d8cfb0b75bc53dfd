"""An object store's address that cannot work is refused with its cause, before any request."""

import os
from pathlib import Path

import pytest

from konik.objectstore.buckets import first_line, local_path
from konik.objectstore.stores import object_store
from konik.sdk.admin.backup_locations import place
from konik.sdk.cli.commands.backup import backup
from konik.sdk.cli.errors import UsageError
from konik.sdk.errors import SettingError

ENDPOINT = "http://127.0.0.1:9"


@pytest.fixture(params=[place, object_store])
def opened(request, monkeypatch):
    for name in [name for name in os.environ if name.startswith(("AWS_", "AZURE_", "GOOGLE_"))]:
        monkeypatch.delenv(name)
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "x")
    return request.param


@pytest.mark.parametrize(
    ("url", "variables", "message"),
    [
        ("s3://b/p", {"AWS_ENDPOINT_URL": ENDPOINT}, "AWS_ENDPOINT_URL .* set AWS_ALLOW_HTTP=true"),
        ("s3://b/p", {"AWS_ENDPOINT": ENDPOINT, "AWS_ALLOW_HTTP": "false"}, "set AWS_ALLOW_HTTP=true"),
        ("s3://b/p", {"AWS_ENDPOINT_URL_S3": ENDPOINT}, "set AWS_ALLOW_HTTP=true"),
        ("s3://b/p", {"AWS_ENDPOINT_URL": "127.0.0.1:9"}, "start it with https://"),
        ("az://b/p", {"AZURE_STORAGE_ENDPOINT": ENDPOINT}, "set AZURE_ALLOW_HTTP=true"),
        (f"{ENDPOINT}/b/p", {}, "write s3://BUCKET/PREFIX"),
    ],
)
def test_an_endpoint_without_tls_names_the_setting(opened, monkeypatch, url, variables, message):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with pytest.raises(SettingError, match=message):
        opened(url)


@pytest.mark.parametrize("allowed", ["true", "1", "Yes"])
def test_it_is_accepted_with_that_setting(opened, monkeypatch, allowed):
    monkeypatch.setenv("AWS_ENDPOINT_URL", ENDPOINT)
    monkeypatch.setenv("AWS_ALLOW_HTTP", allowed)
    assert type(opened("s3://b/p")).__name__ == "Bucket"


@pytest.mark.parametrize(
    "location",
    [
        *("s3:/b/p", "s3:b/p", "s3//b/p", "s3;//b/p", "s3:\\\\b\\p", "s3:///b/p", "s3://", "S3:/b", "s3 ://b"),
        *(" s3://b/p", '"s3://b/p"', "://b/p", "s4://b", "gs:/b", "gcs:b", "az:/c", "abfss:/c@a", "r2:/b"),
        *("https:/host/b", "https//host/b", "file:/data", "file://data/objects", "arn:aws:s3:::b", "./s3://b"),
    ],
)
def test_a_mistyped_url_is_not_taken_as_a_directory(opened, location):
    with pytest.raises(SettingError, match="mistyped URL|not a valid"):
        opened(location)


def test_a_url_that_a_path_has_collapsed_is_refused():
    with pytest.raises(SettingError, match="not as a Path"):
        object_store(Path("s3://bucket/prefix"))


@pytest.mark.parametrize("location", ["s3", "s3/b", "/mnt/s3:/b", "./s3:b", "at-12:30/b", "C:\\b", "C:/b", "~/b"])
def test_a_path_that_only_resembles_a_url_is_a_directory(location):
    assert local_path(location) == Path(location).expanduser()
    assert local_path(f"file:///{location}") == Path(f"/{location}")


@pytest.mark.parametrize("target", ["s3://b/konik.backup", "s3:konik.backup"])
def test_a_single_backup_is_not_written_to_a_file_with_the_name_of_a_url(target):
    with pytest.raises(UsageError, match="konik backups take"):
        backup(Path(target), server="127.0.0.1:9")


def test_an_error_does_not_show_the_password_of_an_endpoint():
    assert first_line(OSError("PUT http://ann:secret@store:8333/a@b failed")) == "PUT http://store:8333/a@b failed"
