"""Files over plain JSON: their types, names and ranges, and those of a worker's call."""

import json
from dataclasses import dataclass
from email.message import EmailMessage
from urllib.parse import quote, unquote

import pytest

from konik.api.pb.security_pb2 import PutPrincipalRequest, ServerACL, ServerACLs
from konik.objectstore.stores import object_store
from konik.sdk import Failure, File, Masked, ValueConversionError, ask, configure_values, reveal, task, workflow
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.signatures import withdraw_tickets
from tests.security.principals import with_role
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.uploads import PNG, name_of

UNKNOWN = "application/octet-stream"
CURL = "application/x-www-form-urlencoded"
DIGITS = b"0123456789"


@dataclass
class Review:
    scan: File


@workflow
def keep(documents: list[File]) -> Review:
    return ask(Review, group="board", show=documents)


class Blurred(Failure):
    content: File


@task
def shrink(photo: File, passport: Masked[File]) -> File: ...


@workflow
def develop(photo: File, passport: Masked[File]) -> str:
    try:
        return shrink(photo, passport).name
    except Blurred as error:
        return f"blurred: {reveal(error.content.name)}"


@workflow
def album(photo: File, passport: Masked[File], other: File) -> str:
    return develop(photo, passport)


@pytest.fixture
def kit(tmp_path):
    configure_values(objects=tmp_path)
    yield Cluster(keep, retries=True)
    configure_values()


@pytest.fixture
def http(kit, tmp_path):
    return Gateway(kit.engine, files=tmp_path)


def upload(http, name, content, claimed=CURL, to="workflows/keep/a"):
    headers = {} if claimed is None else {"content_type": claimed}
    return http.request("POST", f"/v1/{to}/files?filename={quote(name, safe='')}", content, headers)


def kept(http, name, content, claimed=CURL):
    """Returns the address of a file that a run has."""
    file = upload(http, name, content, claimed).json
    assert http.post("/v1/workflows/keep?id=a", {"documents": [file]}).status == 202
    return f"/v1/runs/a/files/{name_of(file)}"


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (PNG, "image/png"),
        (b"\xff\xd8\xff\xe1 Exif", "image/jpeg"),
        (b"GIF87a...", "image/gif"),
        (b"GIF89a...", "image/gif"),
        (b"RIFF\n\0\0\0WEBPVP8 ", "image/webp"),
        (b"%PDF-1.7", "application/pdf"),
    ],
)
def test_the_first_bytes_give_a_shown_format_its_type_on_every_route(http, content, expected):
    for name, claimed in ("scan", None), ("a.txt", CURL), ("a.png", "image/png"), ("a.html", "text/html"):
        assert upload(http, name, [bytes([byte]) for byte in content], claimed).json["media_type"] == expected
        assert File.of(name, content, claimed).media_type == expected
    headers = http.get(kept(http, "a.html", content, "text/html")).headers
    assert (headers["content-type"], headers["content-disposition"].partition(";")[0]) == (expected, "inline")


@pytest.mark.parametrize(
    ("name", "content", "claimed", "expected"),
    [
        ("a.svg", b"<svg/>", "image/svg+xml", "image/svg+xml"),
        ("a.png", b"<script>", "image/png", "image/png"),
        ("a.html", b"<script>", CURL, "text/html"),
        ("a.webp", b"RIFF\0\0\0\0WAVE", "audio/wav", "audio/wav"),
        ("a.csv", b'"a","b"\r\n', "application/json", "text/csv"),
        ("a.csv", b"[2026] sales,units", UNKNOWN, "text/csv"),
        ("a.doc", rb"{\rtf1}", None, "application/msword"),
        ("a.csv.gz", b"\x1f\x8b", None, UNKNOWN),
        ("a.png.json", b"{}", CURL, "application/json"),
        ("a", b"{}", "application/json", "application/json"),
        ("a", b"", CURL, UNKNOWN),
    ],
)
def test_any_other_format_is_a_download_with_the_type_of_its_sender_or_its_name(http, name, content, claimed, expected):
    assert upload(http, name, content, claimed).json["media_type"] == expected
    assert File.of(name, content, claimed).media_type == expected
    answer = http.get(kept(http, name, content, claimed))
    assert (answer.content, answer.headers["content-type"]) == (content, UNKNOWN)
    assert answer.headers["content-disposition"].startswith("attachment;")


@pytest.mark.parametrize("name", ["photo.png", "IMG_1.JPG", "a.heic", "scan.pdf", "offer.docx", "rows.csv", "a.mp4"])
def test_json_is_refused_under_the_name_of_another_format(http, tmp_path, name):
    """These are what JSON.stringify makes of a Blob, a Uint8Array, a Buffer, an array, a string and null."""
    data = list(PNG * 200)
    for value in (
        {},
        dict(enumerate(data)),
        {"type": "Buffer", "data": data},
        data,
        PNG.decode("latin-1") * 200,
        "a",
        None,
    ):
        content = json.dumps(value, separators=(",", ":")).encode()
        for claimed in "application/json", "image/png":
            answer = upload(http, name, [content[:1], content[1:]], claimed)
            assert answer.status == 415 and "bodySerializer" in answer.json["detail"]
        with pytest.raises(ValueError, match="is JSON"):
            File.of(name, content)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("name", "plain"),
    [
        ("offer 2.docx", "offer 2.docx"),
        ("Küche 厨房 🍳.mp4", "K_che __ _.mp4"),
        ('a"; filename="b.exe', "a__ filename=_b.exe"),
        ("a\r\nSet-Cookie: b\0\x7f", "a__Set-Cookie: b__"),
        ("../..\\100%41", ".._.._100_41"),
    ],
)
def test_a_download_has_its_name_as_text(kit, http, name, plain):
    address = kept(http, name, DIGITS)
    for route in address, address.replace("runs/a", f"forms/review/{kit.forms()[0].id}"):
        start, _, encoded = http.get(route).headers["content-disposition"].partition("; filename*=UTF-8''")
        (message := EmailMessage())["content-disposition"] = start
        assert dict(message["content-disposition"].params) == {"filename": plain}
        assert unquote(encoded) == name and quote(name, safe="") == encoded
    assert 'filename="b.txt"' in http.get(f"{address}?filename=b.txt").headers["content-disposition"]


def test_each_file_of_a_value_and_of_an_answer_has_its_own_name(kit, http):
    files = [File.of("a.txt", b"a"), File.of("b" * 1000, b"b")]
    kit.start(keep.options(id="a"), files)
    route = f"forms/review/{kit.forms()[0].id}"
    shown, answered = http.get(f"/v1/{route}").json["shown"], upload(http, "c.txt", b"c", to=route).json
    assert http.post(f"/v1/{route}?user=ada", {"scan": answered}).status == 204
    for place in route, "runs/a":
        headers = (http.get(f"/v1/{place}/files/{name_of(file)}").headers for file in (*shown, answered))
        assert [found["content-disposition"].split('"')[1] for found in headers] == ["a.txt", "b" * 255, "c.txt"]


@pytest.mark.parametrize(
    ("header", "span"),
    [
        ("bytes=0-0", "0-0"),
        ("bytes=2-4", "2-4"),
        ("bytes=7-", "7-9"),
        ("bytes=0-", "0-9"),
        ("bytes=-3", "7-9"),
        ("bytes=-30", "0-9"),
        ("BYTES=08-10,", "8-9"),
        pytest.param(f"bytes=8-{'9' * 5000}", "8-9", id="huge"),
    ],
)
def test_one_range_is_served(http, header, span):
    first, last = map(int, span.split("-"))
    answer = http.get(kept(http, "a.txt", DIGITS), range=header)
    assert (answer.status, answer.content) == (206, DIGITS[first : last + 1])
    assert (answer.headers["content-range"], answer.headers["content-length"]) == (
        f"bytes {span}/10",
        str(last + 1 - first),
    )


def test_a_range_is_refused_beyond_the_end_and_ignored_unless_it_is_one_valid_range(http):
    address = kept(http, "a.txt", DIGITS)
    for header in "bytes=10-", "bytes=10-20", "bytes=-0", f"bytes={'9' * 5000}-":
        answer = http.get(address, range=header)
        assert (answer.status, answer.headers["content-range"]) == (416, "bytes */10")
    for header in "bytes=0-1,4-5", "bytes=5-4", "bytes=-", "bytes=a-b", "bytes=²-", "lines=1-2", "":
        answer = http.get(address, range=header)
        assert (answer.status, answer.content, answer.headers["accept-ranges"]) == (200, DIGITS, "bytes")
        assert "content-range" not in answer.headers


def test_an_empty_file_has_no_range(http):
    address = kept(http, "a.txt", b"")
    assert [http.get(address, range=header).status for header in ("bytes=0-", "bytes=-1")] == [416, 200]


def test_preconditions_compare_the_etag(http):
    address = kept(http, "a.txt", DIGITS)
    etag = http.get(address).headers["etag"]
    for header, value, status in (
        ("if_range", etag, 206),
        ("if_range", f"W/{etag}", 200),
        ("if_range", '"other"', 200),
        ("if_range", "Fri, 01 Jan 2100 00:00:00 GMT", 200),
        ("if_match", f'"other", {etag}', 206),
        ("if_match", "*", 206),
        ("if_match", f"W/{etag}", 412),
        ("if_none_match", f"W/{etag}", 304),
        ("if_none_match", '"other"', 206),
    ):
        assert http.get(address, range="bytes=1-", **{header: value}).status == status, (header, value)


def test_the_store_is_asked_only_for_the_first_bytes_and_the_range(http, tmp_path, monkeypatch):
    content = PNG + bytes(range(251)) * 7000
    address, store, asked = kept(http, "a.png", content), type(object_store(str(tmp_path))), []
    get_part = store.get_part

    def recorded(self, path, start, size):
        asked.append((start, size))
        return get_part(self, path, start, size)

    monkeypatch.setattr(store, "get_part", recorded)
    head = http.request("HEAD", address, b"", {"range": "bytes=5-"})
    assert (head.status, head.content, asked) == (200, b"", [(0, 1024)])
    part = http.get(address, range="bytes=500000-1699999")
    assert (part.content, part.headers["content-type"]) == (content[500_000:1_700_000], "image/png")
    assert sum(size for _, size in asked) == 2 * 1024 + 1_200_000
    assert head.headers == http.get(address).headers


@task
def measure(scan: File) -> int:
    return len(scan.content)


def test_a_job_takes_a_file_and_refuses_a_wrong_one(kit):
    client = kit.sync_client()
    assert client.start(measure, File.of("a.png", PNG)).result() == len(PNG)
    with pytest.raises(ValueConversionError, match="size"):
        client.start(measure, File("a.png", "image/png", "large", PNG))


class Call:
    """The call of `shrink` in a child run. Its worker has permissions only on that task."""

    def __init__(self, kit, http, id="eu_1"):
        self.engine = kit.engine
        kit.deploy(album)
        withdraw_tickets(kit.engine, "shrink")
        names = "photo", "passport", "other"
        self.files = {
            name: upload(http, f"{name}.txt", name.encode(), to=f"workflows/album/{id}").json for name in names
        }
        assert http.post(f"/v1/workflows/album?id={id}", self.files).status == 202
        self.claim()

    def claim(self):
        since = len(self.engine.deliveries)
        self.engine.offer("shrink", is_leased=True)
        task = self.engine.delivered(since)
        id = task.task_run_id
        assert id.wf_run_id.HasField("parent_wf_run_id")
        self.route = f"tasks/shrink/{keys.wf_run_text(id.wf_run_id)}~{id.task_guid}~{task.attempt_number}"

    def address(self, name):
        return f"/v1/{self.route}/files/{name_of(self.files[name])}"


def caller_with(kit, actions, task="shrink"):
    acls = ServerACLs(acls=[ServerACL(resources=["ACL_TASK"], allowed_actions=actions.split(), name=task)])
    kit.engine.call("PutPrincipal", PutPrincipalRequest(id="resizer", per_tenant_acls={"default": acls}))
    return "resizer"


@pytest.mark.parametrize(("report", "result"), [("result", "small.png"), ("failures/blurred", "blurred: small.png")])
def test_a_worker_fetches_the_files_of_its_call_and_reports_an_upload(kit, http, report, result):
    call = Call(kit, http)
    http.principal = caller_with(kit, "READ RUN")
    for name in "photo", "passport":
        answer = http.get(call.address(name))
        assert answer.content == name.encode() and f"{name}.txt" in answer.headers["content-disposition"]
    small = upload(http, "small.png", PNG, to=call.route).json
    assert small["content"]["$stored"].startswith("bytes:default/files/runs/eu_1/")
    assert http.post(f"/v1/{call.route}/{report}", small).status == 204
    assert kit.run(album, "eu_1").result == result


def test_a_worker_gets_no_other_file(kit, http):
    call, foreign = Call(kit, http), kept(http, "a.txt", DIGITS)
    http.principal = caller_with(kit, "READ RUN")
    assert http.get(call.address("other")).status == 404
    assert http.get(foreign.replace("runs/a", call.route)).status == 404
    assert http.get(call.address("photo").replace("/shrink/", "/other/")).status == 404
    assert http.get(foreign).status == upload(http, "a.png", PNG).status == 403


def test_only_a_running_attempt_has_files(kit, http):
    call = Call(kit, http)
    address, route = call.address("passport"), call.route
    assert http.post(f"/v1/{route}/error", {"message": "no memory"}).status == 204
    assert http.get(address).status == upload(http, "a.png", PNG, to=route).status == 409
    kit.engine.wait(5)
    call.claim()
    assert (http.get(address).status, http.get(call.address("passport")).status) == (409, 200)


@pytest.mark.parametrize(
    ("grant", "status"),
    [
        (lambda kit: with_role(kit, "somebody", "worker"), 200),
        (lambda kit: with_role(kit, "somebody", "backend"), 403),
        (lambda kit: with_role(kit, "somebody", "auditor"), 403),
        (lambda kit: caller_with(kit, "READ"), 403),
        (lambda kit: caller_with(kit, "RUN"), 403),
        (lambda kit: caller_with(kit, "READ RUN", task="other"), 403),
    ],
    ids=["worker", "backend", "auditor", "only-polls", "only-reports", "other-task"],
)
def test_only_a_possible_worker_of_the_task_uses_the_files_of_a_call(kit, http, grant, status):
    call = Call(kit, http)
    http.principal = grant(kit)
    assert http.get(call.address("passport")).status == upload(http, "a.png", PNG, to=call.route).status == status
