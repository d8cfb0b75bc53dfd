"""An object store's address that cannot work is refused with its cause, before any request."""

import os

import pytest

from konik.sdk.admin.backup_locations import place
from konik.sdk.errors import SettingError
from konik.sdk.values.object_stores import object_store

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
