"""Describes the public API of the Konik that this interpreter imports. docs/reference/upgrades.md defines that API.

    python -P tests/releases/public_api.py SOURCE_DIRECTORY    # prints JSON

The description maps section -> name -> facts. A fact is a string. `compatibility.py` compares the facts that are
signatures by the calls that they accept, and all others by equality.

This file also runs under the interpreters of old releases, so it imports nothing from `tests`. Routes, RPCs and metrics
are read from a running node and worker, which keeps it independent of the server's module layout.
"""

import ast
import asyncio
import inspect
import json
import os
import pkgutil
import re
import socket
import subprocess
import sys
import tempfile
import textwrap
import time
import typing
import warnings
from contextlib import ExitStack, contextmanager
from http.client import HTTPConnection
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import grpc
import yaml
from google.protobuf.descriptor_pb2 import FieldDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from prometheus_client.parser import text_string_to_metric_families
from pydantic import BaseModel
from typer.main import get_command

import konik.api.pb
import konik.sdk
from konik.cluster.config import Config
from konik.sdk.cli.main import app

MODULES = ("konik.sdk", "konik.sdk.builder", "konik.sdk.django", "konik.sdk.workflow", "konik.testing")
INTERNAL_PROTOS = ("courier_pb2", "forks_pb2", "internal_pb2", "routing_pb2", "shares_pb2")
PROTOCOLS = {
    f"__{name}__"
    for name in (
        "call await enter exit aenter aexit iter aiter len getitem contains bool eq ne lt le gt ge "
        "and or invert neg add radd sub rsub mul rmul truediv rtruediv floordiv mod pow rand ror"
    ).split()
}
"""The special methods that a program uses through Python's syntax."""
P = inspect.Parameter


def describe(source):
    return {
        "python": dict(python_names()),
        "messages": dict(messages()),
        "commands": dict(commands(get_command(app), "konik")),
        "settings": dict(settings(Config, "konik.toml")),
        "environment": dict(environment(source)),
        "chart": dict(chart_values(source)),
        **served(),
    }


# Python


def exported_names(modules):
    """Yields each exported name, and each public member of an exported class."""
    for module_name in modules:
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            module = import_module(module_name)
        for name in module.__all__:
            yield from _exported(f"{module_name}.{name}", getattr(module, name))


def python_names():
    yield from exported_names(filter(find_spec, MODULES))
    if find_spec("konik.testing"):
        for name in vars(import_module("konik.testing.plugin")):
            if name.startswith("konik_"):
                yield f"pytest fixture {name}", []


def _exported(path, found):
    if inspect.isfunction(found):
        yield path, _signatures(found)
    elif inspect.isclass(found) and found.__module__.startswith("konik."):
        yield path, _class_facts(found)
        for name, facts in sorted(_members(found).items()):
            yield f"{path}.{name}", facts
    else:
        yield path, []


def _class_facts(cls):
    facts = _signatures(cls.__init__, is_method=True) if inspect.isfunction(cls.__init__) else []
    if issubclass(cls, BaseException):
        facts += [f"subclass of {base.__name__}" for base in cls.__mro__[1:-2]]
    for count in range(1, 4):
        try:
            with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                cls[(typing.Any,) * count if count == 1 else (..., *(typing.Any,) * (count - 1))]
        except TypeError:
            continue
        facts.append(f"takes {count} type arguments")
    return facts


def _members(cls):
    members = {}
    for base in reversed(cls.__mro__):
        if not base.__module__.startswith("konik."):
            continue
        members |= dict.fromkeys([*inspect.get_annotations(base), *_assigned_attributes(base)], ["attribute"])
        for name, value in vars(base).items():
            if inspect.isfunction(value) or isinstance(value, classmethod | staticmethod):
                members[name] = _signatures(getattr(base, name), is_method=inspect.isfunction(value))
            elif inspect.isfunction(getattr(base, name, None)):  # a descriptor that can be read and called
                members[name] = ["attribute", *_signatures(getattr(base, name), is_method=True)]
            else:
                members[name] = ["attribute"]
    special = {name: [] for name in members if name in PROTOCOLS}
    return special | {name: facts for name, facts in members.items() if not name.startswith("_")}


def _assigned_attributes(cls):
    """Returns the names that the constructor assigns as `self.name`."""
    constructor = vars(cls).get("__init__")
    if not inspect.isfunction(constructor) or not Path(inspect.getfile(constructor)).exists():  # for example generated
        return []
    return [
        node.attr
        for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(constructor))))
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self"
    ]


def _signatures(function, is_method=False):
    """Returns the signature without annotations, and a second one if former parameter names are accepted."""
    parameters = list(inspect.signature(function).parameters.values())[is_method:]
    prefix = "async " if inspect.iscoroutinefunction(function) else ""
    found = [prefix + _signature(parameters)]
    if former := {new: old for old, new in getattr(function, "__renamed_parameters__", {}).items()}:
        found.append(prefix + _signature(each.replace(name=former.get(each.name, each.name)) for each in parameters))
    return found


def _signature(parameters):
    def plain(parameter):
        is_literal = parameter.default is P.empty or type(parameter.default) in (type(None), bool, int, float, str)
        return parameter.replace(annotation=P.empty, default=parameter.default if is_literal else ...)

    return str(inspect.Signature([plain(each) for each in parameters])).replace("=Ellipsis", "=...")


def messages():
    """Yields each generated message and enum, with its fields or values."""
    for module in pkgutil.iter_modules(konik.api.pb.__path__):
        if module.name not in INTERNAL_PROTOS:
            file = import_module(f"konik.api.pb.{module.name}").DESCRIPTOR
            yield from _types(module.name, file.message_types_by_name, file.enum_types_by_name)


def _types(path, message_types, enum_types):
    for name, enum in enum_types.items():
        yield f"{path}.{name}", [f"{value.name} = {value.number}" for value in enum.values]
    for name, message in message_types.items():
        yield f"{path}.{name}", [_field(field) for field in message.fields]
        yield from _types(f"{path}.{name}", message.nested_types_by_name, message.enum_types_by_name)


def _field(field):
    named = field.message_type or field.enum_type
    kind = named.name if named else FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()
    return f"{'repeated ' if field.is_repeated else ''}{kind} {field.name} = {field.number}"


# Command line and configuration


def commands(command, path):
    """Yields each command. Its arguments and required options form a signature, and each option is a fact."""
    arguments, required, options = [], [], []
    for each in command.params:
        if each.param_type_name == "argument":
            kind = P.VAR_POSITIONAL if each.nargs == -1 else P.POSITIONAL_ONLY
            arguments.append(P(each.name, kind, default=P.empty if each.required or each.nargs == -1 else ...))
            continue
        options += [flag if each.is_flag else f"{flag} VALUE" for flag in (*each.opts, *each.secondary_opts)]
        if each.required:
            required.append(P(each.opts[0].lstrip("-").replace("-", "_") + "_option", P.KEYWORD_ONLY))
    yield path, [_signature(arguments + required), *options]
    for name in sorted(command.list_commands(None)) if hasattr(command, "list_commands") else ():
        yield from commands(command.get_command(None, name), f"{path} {name}")


def settings(model, path):
    """Yields each table of the configuration file, as the signature of its keys."""
    fields = model.model_fields
    defaults = {name: P.empty if field.is_required() else field.default for name, field in fields.items()}
    yield path, [_signature(P(name, P.KEYWORD_ONLY, default=default) for name, default in defaults.items())]
    for name, field in fields.items():
        for table in _tables(field.annotation):
            yield from settings(table, f"{path}.{name}{'.*' if typing.get_origin(field.annotation) is dict else ''}")


def _tables(annotation):
    if inspect.isclass(annotation) and issubclass(annotation, BaseModel):
        return [] if annotation.__name__ == "Address" else [annotation]  # written as the string HOST:PORT
    return [table for each in typing.get_args(annotation) for table in _tables(each)]


def environment(source):
    """Yields the variables that clients read. Those of a node follow from its settings."""
    yield f"{Config.model_config['env_prefix']}TABLE{Config.model_config['env_nested_delimiter']}SETTING", []
    for file in sorted((source / "sdk").rglob("*.py")):
        for name in re.findall(r"""["']((?:KONIK|LHC)_[A-Z_]+)["']""", file.read_text()):
            yield name, []


def chart_values(source):
    def keys(values, prefix):
        for name, value in values.items():
            yield prefix + name, []
            if isinstance(value, dict):
                yield from keys(value, f"{prefix}{name}.")

    file = source / "deploy" / "helm" / "konik" / "values.yaml"
    return keys(yaml.safe_load(file.read_text()), "") if file.exists() else ()


# What a node and a worker serve


def served():
    client, peer, http, worker = _free_ports(4)
    with _node(client, peer, http), grpc.insecure_channel(f"127.0.0.1:{client}") as channel:
        rpcs = dict(_rpcs(channel))
        worker_routes, worker_metrics = asyncio.run(_work(client, worker))
        return {
            "rpcs": rpcs,
            "routes": dict(_node_routes(http, rpcs)) | worker_routes,
            "metrics": dict(_metrics(http)) | worker_metrics,
        }


def _free_ports(count):
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@contextmanager
def _node(client, peer, http):
    with tempfile.TemporaryDirectory() as directory:
        variables = {
            "KONIK_CLUSTER_ID": "api",
            "KONIK_NODE": "a",
            "KONIK_DATA_DIR": f"{directory}/a",
            "KONIK_HTTP": f"127.0.0.1:{http}",
            "KONIK_MEMBERS": json.dumps({"a": {"client": f"127.0.0.1:{client}", "peer": f"127.0.0.1:{peer}"}}),
            "KONIK_LOG_LEVEL": "error",
        }
        command = [sys.executable, "-P", "-m", "konik.sdk.cli", "server", "--bootstrap"]
        with subprocess.Popen(command, env=os.environ | variables, stdout=sys.stderr) as process:
            try:
                deadline = time.monotonic() + 60
                while not _is_ready(http):
                    assert process.poll() is None and time.monotonic() < deadline, "the node did not start"
                    time.sleep(0.05)
                yield
            finally:
                process.kill()


def _is_ready(port):
    try:
        return _get(port, "/readyz")[0] == 200
    except ConnectionError:
        return False


def _rpcs(channel):
    database = ProtoReflectionDescriptorDatabase(channel)
    pool = DescriptorPool(database)
    for service in sorted(database.get_services()):
        for method in pool.FindServiceByName(service).methods:
            request = "stream " * method.client_streaming + method.input_type.name
            response = "stream " * method.server_streaming + method.output_type.name
            yield f"/{service}/{method.name}", [f"{request} -> {response}"]


async def _work(client_port, worker_port):
    """Runs one task and leaves another queued, so that labelled metrics have samples. Describes the worker."""

    @konik.sdk.task
    def ping() -> None: ...

    @konik.sdk.task
    def unserved() -> None: ...

    def pings(wf):
        wf.execute("ping", retries=0)
        wf.execute("unserved", retries=0)

    has_port = "port" in inspect.signature(konik.sdk.Worker).parameters
    async with konik.sdk.Client(f"127.0.0.1:{client_port}") as client, asyncio.timeout(60):
        worker = konik.sdk.Worker(client, [ping], **({"port": worker_port} if has_port else {}))
        await worker.register()
        await client.put_task_def(unserved.definition())
        await konik.sdk.Workflow("pings", pings).register(client)
        working = asyncio.create_task(worker.run())
        run = await client.run_wf("pings")
        while (await client.get_wf_run(run.id)).thread_runs[0].current_node_position < 2:
            await asyncio.sleep(0.02)
        routes, metrics = {}, {}
        if has_port:
            routes = {f"worker GET {path}": [] for path in ("/ready", "/metrics") if _get(worker_port, path)[0] != 404}
            metrics = {name: facts for name, facts in _metrics(worker_port) if name.startswith("konik_")}
        worker.stop()
        await working
    return routes, metrics


def _node_routes(port, rpcs):
    _, listing = _get(port, "/no-such-page")  # The answer lists the pages.
    for path in ["/", *re.findall(r"/\w+", listing)]:
        if _get(port, path)[0] == 200:
            yield f"GET {path}", []
    for path in rpcs:
        if _request(port, "POST", path, "not JSON")[0] == 400:  # The route exists, and the call has no effect.
            yield f"POST {path}", []


def _metrics(port):
    for family in text_string_to_metric_families(_get(port, "/metrics")[1]):
        if not family.name.endswith("_created"):
            labels = sorted({label for sample in family.samples for label in sample.labels})
            name = family.name + ("_total" if family.type == "counter" else "")
            yield name, [family.type, *(f"label {label}" for label in labels)]


def _get(port, path):
    return _request(port, "GET", path, None)


def _request(port, method, path, body):
    connection = HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request(method, path, body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def as_json(api):
    """Formats a description with one name per line, so that it can be read and compared."""
    sections = (
        f' "{section}": {{\n'
        + ",\n".join(f"  {json.dumps(name)}: {json.dumps(facts)}" for name, facts in sorted(names.items()))
        + "\n }"
        for section, names in api.items()
    )
    return "{\n" + ",\n".join(sections) + "\n}\n"


if __name__ == "__main__":
    sys.stdout.write(as_json(describe(Path(sys.argv[1]))))
