"""Tenants are put, changed and found; which ids they may have."""

from typing import Any

import pytest
from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import TenantId
from konik.api.pb.queries_pb2 import SearchTenantRequest
from konik.api.pb.security_pb2 import OutputTopicConfig, PutTenantRequest, Tenant
from konik.statemachine.commands import security
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code, Rejection

QUIET = OutputTopicConfig(default_recording_level=OutputTopicConfig.NO_ENTITY_EVENTS)


def ask(commands: Any, method: str, request: Message, tenant: str = "default") -> Any:
    return METHODS[method].run(commands.context(tenant), request)


def ids(page: Any) -> list[str]:
    return [id.id for id in page.results]


def test_the_default_tenant_is_there_from_the_beginning(commands: Any) -> None:
    security.write_initial_state(commands.view, 7_000)
    found = ask(commands, "GetTenant", TenantId(id="default"))
    assert (found.id.id, found.created_at.seconds) == ("default", 7)
    assert ids(ask(commands, "SearchTenant", SearchTenantRequest())) == ["default"]


def test_a_tenant_is_stored_with_its_time_and_returned(commands: Any) -> None:
    made = commands(PutTenantRequest(id="acme"))
    assert (made.id.id, made.created_at.seconds) == ("acme", 1)
    assert not made.HasField("output_topic_config")
    assert ask(commands, "GetTenant", TenantId(id="acme")) == made


def test_put_again_it_keeps_its_time_and_takes_the_new_configuration(commands: Any) -> None:
    first: Tenant = commands(PutTenantRequest(id="acme", output_topic_config=OutputTopicConfig()))
    assert first.HasField("output_topic_config")
    changed = commands(PutTenantRequest(id="acme", output_topic_config=QUIET))
    assert (changed.created_at, changed.output_topic_config) == (first.created_at, QUIET)
    assert not commands(PutTenantRequest(id="acme")).HasField("output_topic_config")
    assert ask(commands, "GetTenant", TenantId(id="acme")).created_at == first.created_at


@pytest.mark.parametrize("id", ["", "a/b", "a\\b", "1st", "-a", "a-", "a_b", "a.b", "a b", "a\n", "ü", "a" * 254])
def test_what_is_no_hostname_or_begins_with_a_digit_is_refused(commands: Any, id: str) -> None:
    refused = commands.refusal(PutTenantRequest(id=id))
    assert refused.code == Code.INVALID_ARGUMENT
    assert refused.message.startswith("Tenant id ")


def test_a_recording_level_that_the_contract_does_not_have_is_refused(commands: Any) -> None:
    request = PutTenantRequest(id="acme")
    request.output_topic_config.default_recording_level = 77  # type: ignore[assignment]
    assert commands.refusal(request).code == Code.INVALID_ARGUMENT


@pytest.mark.parametrize("id", ["nobody", ""])
def test_an_unknown_tenant_is_not_found(commands: Any, id: str) -> None:
    with pytest.raises(Rejection) as refused:
        ask(commands, "GetTenant", TenantId(id=id))
    assert (refused.value.code, refused.value.message) == (Code.NOT_FOUND, f"Could not find tenant {id}")


def test_every_tenant_sees_all_of_them_page_by_page(commands: Any) -> None:
    for id in ("beta", "Beta", "alpha", "b" * 253):
        commands(PutTenantRequest(id=id))
    found, request = [], SearchTenantRequest(limit=1)
    while True:
        page = ask(commands, "SearchTenant", request, tenant="beta")
        found += ids(page)
        if not page.HasField("bookmark"):
            break
        request.bookmark = page.bookmark
    assert found == ["Beta", "alpha", "b" * 253, "beta"]
