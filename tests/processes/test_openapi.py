"""Schemathesis sends fitting and unfitting requests to each operation in a real node's OpenAPI document."""

import re

import pytest
import requests
from hypothesis import HealthCheck, Phase, given, seed, settings

from tests.console.clusters import working
from tests.fuzzing import FIRST_SEED
from tests.polling import eventually
from tests.workflows.schemas import store

pytestmark = pytest.mark.slow

LINE = {"unit_price": "1.10", "size": 1}
ORDER = {"lines": [LINE], "status": "new", "placed_at": "2030-01-01T00:00:00Z"}


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    tasks = {task.name: task for flow in store.WORKFLOWS for task in (store.price, *flow.tasks)}
    with working(tmp_path_factory.mktemp("node"), 1, [*store.WORKFLOWS, store.BUILT], [*tasks.values()]) as cluster:
        url = f"http://{cluster.http[cluster.leader().name]}"
        eventually(lambda: "startPriceJob" in requests.get(f"{url}/openapi.json").text, "the job is registered")
        yield url


def post(url, body):
    assert (response := requests.post(url, json=body)).ok, response.text
    return response.json()["id"]


def existing(url, path):
    """Returns path parameters that name real objects. Random ones would only ever get a 404."""
    card = {"card": {"holder": "Ada", "pin": 1}}
    inputs = {"place-order": {"order": ORDER}, "save-card": card, "built": card, "price": {"line": LINE}}
    if (start := re.fullmatch(r"(/v1/\w+/([\w-]+))/{id}", path)) and start[2] in inputs:
        return {"id": post(f"{url}{start[1]}?wait=30", inputs[start[2]])}
    if "{id}" not in path:
        return {}
    run = post(f"{url}/v1/workflows/cart", {"key": "a"})
    if "/forms/" in path:
        return {"id": next(x["id"] for x in requests.get(f"{url}/v1/forms").json()["forms"] if x["run"] == run)}
    if "{request}" in path:
        return {"id": run, "request": post(f"{url}/v1/runs/{run}/requests/add-line", LINE)}
    return {"id": run}


def test_the_document_is_valid(url):
    from openapi_spec_validator import OpenAPIV31SpecValidator

    OpenAPIV31SpecValidator(requests.get(f"{url}/openapi.json").json()).validate()


@pytest.mark.parametrize("path", ["/", "/console.js", "/console.css", "/openapi.json"])
def test_the_document_and_the_console_are_compressed_and_sent_only_once(url, path):
    first = requests.get(url + path)
    assert first.headers["content-encoding"] == "gzip"
    assert first.content == requests.get(url + path, headers={"accept-encoding": "identity"}).content
    assert requests.get(url + path, headers={"if-none-match": first.headers["etag"]}).status_code == 304


@pytest.mark.parametrize("examples", [15, pytest.param(150, marks=pytest.mark.fuzz(minutes=3))])
def test_no_answer_is_a_server_error_or_contradicts_the_document(url, examples):
    import schemathesis  # Collecting the quick tests must not pay for it.

    modes = schemathesis.GenerationMode
    for operation in (each.ok() for each in schemathesis.openapi.from_url(f"{url}/openapi.json").get_all_operations()):
        assert "-validate-" not in operation.path
        statuses = set()
        for mode in modes if len(operation.body) + len(operation.query) else [modes.POSITIVE]:
            statuses |= exercise(operation.as_strategy(generation_mode=mode), existing(url, operation.path), examples)
        assert min(statuses) < 300, f"{operation.label} has never succeeded"


def exercise(cases, known, examples):
    """Returns the statuses. Two of three requests lose the random parameters that would stop them before their body."""
    from schemathesis.checks import not_a_server_error
    from schemathesis.specs.openapi import checks

    wanted = [not_a_server_error, checks.content_type_conformance, checks.response_schema_conformance]
    wanted += [checks.status_code_conformance, checks.response_headers_conformance]
    statuses = []

    @seed(FIRST_SEED)
    @settings(max_examples=examples, phases=[Phase.generate], suppress_health_check=list(HealthCheck))
    @given(cases)
    def send(case):
        can_wait = any(each.name == "wait" for each in case.operation.query)
        ends_soon = can_wait and case.method == "POST" and "cart" not in case.path
        if len(statuses) % 3 < 2:
            case.path_parameters.update(known)
            case.headers.clear()
            case.query = {"wait": 30} if ends_soon else {"user": "ada"} if "refund" in case.path else {}
            case.query = case.query if case.method == "POST" else {}
        elif not ends_soon:
            case.query.pop("wait", None)
        statuses.append(case.call_and_validate(checks=wanted, timeout=90).status_code)

    send()
    return set(statuses)
