"""Plays the public listener for a test: its address, and a guest's answer."""

from collections.abc import Generator
from contextlib import contextmanager
from typing import Final

import grpc

from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.user_task_pb2 import GuestGrant, UserTaskRun
from konik.sdk import Client, PermissionDenied
from konik.sdk.client import open_forms
from konik.sdk.client.open_forms import Asked, FormId
from konik.statemachine import meta
from konik.statemachine.context import Plans, Reader
from konik.statemachine.limits import GUEST_LINK_MS
from konik.statemachine.meta import guest_links, signatures
from konik.statemachine.runs.guests import CALLER
from konik.statemachine.runs.user_tasks import guest_grant
from konik.testing.engine import Engine
from konik.testing.worker import client_errors

PUBLIC_URL: Final = "https://konik.invalid"

_METHOD: Final = "AnswerGuestForm"


def provide_public_url(engine: Engine, request: PutWfSpecRequest) -> None:
    """Gives the cluster the setting `public.url` if the workflow needs it."""
    nodes = (node for thread in request.thread_specs.values() for node in thread.nodes.values())
    settings = meta.members(engine.view)
    if not settings.public_url and any(node.user_task.HasField("guest") for node in nodes):
        settings.public_url = PUBLIC_URL
        engine.call("konik.ConfigureCluster", settings)


def grant_of(engine: Engine, link: str) -> GuestGrant:
    """Raises PermissionDenied unless the cluster has signed the link."""
    key = guest_links.key_from(signatures.secret(engine.view) or b"")
    if (grant := guest_links.verified(key, link.partition("#")[2])) is None:
        raise PermissionDenied(_METHOD, grpc.StatusCode.PERMISSION_DENIED, "the link is not valid. Pass Assignment.url")
    return grant


async def answer(client: Client, engine: Engine, link: str, form: object) -> None:
    grant = grant_of(engine, link)
    id = FormId(grant.user_task_run_id, grant.scheduled_ms)
    results = await open_forms.results_of(client, id, form, Asked.of(await open_forms.get(client, id)))
    with client_errors(_METHOD), as_guest(engine):
        engine.call(_METHOD, GuestRequest(grant=grant, results=results))


def current_grant(engine: Engine, form: UserTaskRun) -> GuestGrant:
    """Returns the grant that a notification would get now."""
    reader = Reader(engine.view, Plans(), engine.tenant, CALLER.pack(), engine.now_ms)
    return guest_grant(reader, form, engine.now_ms + GUEST_LINK_MS)


@contextmanager
def as_guest(engine: Engine) -> Generator[None]:
    with engine.lock:
        outer = engine.principal
        engine.principal = CALLER.pack()
        try:
            yield
        finally:
            engine.principal = outer
