"""Lets a test fill a state machine of an earlier version, whose rules the data of that release still needs.

The SDK refuses such a cluster, and compiles only the newest language version. Most of its programs are also valid in
earlier ones.
"""

import copy
import json
from collections.abc import Mapping
from contextlib import contextmanager
from unittest.mock import patch

from google.protobuf.message import Message

from konik.api.pb.bulk_migration_pb2 import PreviewMigrationRequest
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.overview_pb2 import MachineVersion
from konik.api.programs.notes import BLANK, UNREAD, Note
from konik.api.programs.steps.fields import ANNOTATIONS
from konik.sdk import Failure
from konik.sdk.compiler.codegen import final_marks, notes
from konik.sdk.compiler.constructs.steps import tasks
from konik.sdk.registration import standalone
from konik.sdk.registration import workflows as registration
from konik.sdk.registration.workflows import register_served
from konik.sdk.resources import machine_version
from konik.sdk.values import rules
from konik.statemachine import version
from konik.statemachine.programs import language
from konik.statemachine.storage import keys
from konik.statemachine.values.walk import walk
from konik.statemachine.version.release import FIELDS
from konik.testing import Cluster
from konik.testing.engine import Engine

_KEYS_SINCE = {
    "exceptions": 3,
    "locals": 3,
    "zones": 3,
    "contract": 3,
    "masks": 4,
    "restarts": 4,
    "factories": 4,
    "limits": 4,
    "factory_syntax": 5,
    "notes": 5,
}


_DERIVED = {"shielded_if", "deadline", "passed", "defaulted", "starts_all", "finishes_all", "only_if", "awaited"}
_DERIVED |= {"is_duration", *ANNOTATIONS}
"""The fields that the compiler adds by itself. A release without them had its own rules for the same code."""


def dropped_fields(message, number):
    """Returns the names of the fields, at any depth, that this version would drop although the code needs them."""
    found = set()
    for field, value in message.ListFields():
        if field.name in _DERIVED:
            continue
        if FIELDS.get(field.full_name, 0) > number:
            found.add(field.full_name)
        parts = value.values() if isinstance(value, Mapping) else value if field.is_repeated else [value]
        found.update(*(dropped_fields(part, number) for part in parts if isinstance(part, Message)))
    return found


def with_language(module, number):
    """Returns the module in another language version, without the keys that it lacks."""
    document = {key: part for key, part in json.loads(module).items() if _KEYS_SINCE.get(key, 0) <= number}
    functions = document.setdefault("functions", {})
    functions.pop(language.FUNCTION, None)
    if number != language.FIRST:
        functions[language.FUNCTION] = {"parameters": [], "body": [[language.STATEMENT, number]]}
    return json.dumps(document, separators=(",", ":"))


@contextmanager
def sdk_of_any_version(fingerprint_suffix=""):
    """The SDK accepts every version, and each engine gets workflows in the language version that it has now.

    With a suffix, the same code counts as other code afterwards, as it does under a later SDK.
    """

    async def newest(client):
        return MachineVersion(active=version.KNOWN, supported=version.KNOWN)

    async def jobs_if_any(client, *rest, register=standalone.register_for_worker):
        return await register(client, *rest) if version.STANDALONE_TASKS.is_active(client._engine.view) else {}

    def lowering(method):
        def lowered(engine, name, request, *rest, **named):
            return method(engine, name, _for(engine, request, fingerprint_suffix), *rest, **named)

        return lowered

    with (
        patch.object(machine_version, "_ask", newest),
        patch.object(standalone, "register_for_worker", jobs_if_any),
        patch.object(Engine, "call", lowering(Engine.call)),
        patch.object(Engine, "get", lowering(Engine.get)),
    ):
        yield


@contextmanager
def unasked_classes():
    """Compiles as 0.8.0 did: no node asks for a class's verdict, so only a run's steps apply the validators."""

    def other(workflows, fingerprints=registration.fingerprints):
        return {name: f"{each}-unchecked" for name, each in fingerprints(workflows).items()}

    with patch.object(notes, "_add_class_checks", lambda *_: None), patch.object(registration, "fingerprints", other):
        yield


def cluster_of_0_8(*workflows):
    """Returns a cluster with copies of the workflows, whose programs ask no class."""
    with unasked_classes():
        return Cluster(*map(_uncompiled, workflows))


def _uncompiled(flow):
    fresh = copy.copy(flow)
    fresh._compiled = None
    return fresh


@contextmanager
def unchecked_values(unread=()):
    """Compiles as 0.7.0 did without `strict=True`. `unread` has keys of declared results that the code ignores."""

    def lax(*arguments, made=notes._notes):
        found = made(*arguments)
        found.is_strict = False
        found.read_contents = [id for kind, id in arguments[1].module.class_ids.items() if issubclass(kind, Failure)]
        for name, declaration in found.declarations.items():
            declaration.is_strict = False
            found.values.setdefault(UNREAD, Note()).parts[name] = Note(parts=dict.fromkeys(unread, BLANK))
        return found

    with (
        patch.object(notes, "_notes", lax),
        patch.object(final_marks, "encoding", lambda *_: None),
        unasked_classes(),
        patch.object(rules, "needing_python", lambda annotation: ()),
        patch.object(tasks, "ambiguity", lambda annotation: None),
    ):
        yield


def register_unnamed(client, task):
    """Registers a worker as releases before 0.5.0 did, whose polls named no version of a job."""

    async def call(name, request, *rest, send=client.call, **named):
        if name == "PutStandaloneTask":
            request.is_named = False
        return await send(name, request, *rest, **named)

    client = copy.copy(client)
    client.call = call
    return register_served(client, [task])


def _encode_plainly(spec):
    """Before language version 8, every argument was encoded loosely."""
    nodes = [node for thread in spec.thread_specs.values() for node in thread.nodes.values()]
    for each in (each for node in nodes for each in (*node.task.variables, node.user_task.shown) if each.program):
        each.program = each.program.replace('["encode loosely",', '["encode",', 1)


def _encode_without_zones(spec):
    """Before language version 9, every argument needed its time zones, and none got marks."""
    for _, part in walk(spec, ""):
        if isinstance(part, VariableAssignment) and part.program:
            for variant in ("with zones", "with marks", "as final", "as valid", "as final and valid"):
                part.program = part.program.replace(f'["encode {variant}",', '["encode",', 1)


def _for(engine, request, fingerprint_suffix):
    active = max(version.active(engine.view), language.FIRST)
    if active == version.KNOWN or not isinstance(request, PutWfSpecRequest | PreviewMigrationRequest):
        return request
    request = copy.deepcopy(request)
    specs = [request] if isinstance(request, PutWfSpecRequest) else [request.candidate, *request.child_candidates]
    for spec in (each for each in specs if each.module):
        stated, _ = language.split(json.loads(spec.module), version.KNOWN)
        if stated > active:
            spec.module = with_language(spec.module, active)
            spec.fingerprint += fingerprint_suffix
            _encode_plainly(spec)
            _encode_without_zones(spec)
    return request


def activate(cluster, number):
    """Makes this version of the state machine the active one."""
    cluster.engine.view.put(version.KEY, keys.number(number))
    cluster.engine.machine.replaced()


def cluster_of_version(number):
    cluster = Cluster(retries=False)
    activate(cluster, number)
    machine_version._ACTIVE.clear()  # Its client has seen the newest version, and expects that versions only rise.
    return cluster
