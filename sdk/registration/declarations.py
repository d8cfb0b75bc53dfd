"""A workflow whose body is `...` declares one that another codebase deploys. This module checks it against that one.

A parent starts the current version of a declared child, so the owner's deploy checks it like any parent with
`version="current"`. Programs also write `...` for "do nothing". A declaration is therefore registered, as a
*placeholder*, while the cluster has no other code of that name and the empty body cannot return a wrong result.
"""

import ast
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from types import NoneType
from typing import Any, NamedTuple, Protocol

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import ThreadVarDef, WfSpec
from konik.sdk.errors import DeployError, PermissionDenied
from konik.sdk.language.source_files import is_stub_body
from konik.sdk.logs import logger
from konik.sdk.registration.compatibility import declared_input, declared_result
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.specs import Spec, latest_version, nodes_of, version_text
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.annotations import may_be_none
from konik.sdk.values.schema import is_masked

log = logger(__name__)

_RESULT = ("result", "")


class Workflow(Protocol):
    """The parts of a compiled workflow that concern declarations."""

    @property
    def request(self) -> PutWfSpecRequest: ...
    @property
    def exchanged(self) -> Mapping[tuple[str, str], Any]: ...
    @property
    def is_declaration(self) -> bool: ...
    @property
    def declared_children(self) -> frozenset[str]: ...


class Declared(NamedTuple):
    """What the cluster has for the declarations among some workflows."""

    deployed: dict[str, WfSpec]
    """The current version of each that its owner has deployed, by name."""
    refusals: dict[str, str]
    """For each of those that does not fit."""
    skipped: set[str]
    """The names that must not be registered. Any other declaration is a placeholder."""


async def look_up(client: ApiClient, workflows: Sequence[Workflow]) -> Declared:
    """Raises DeployError if a workflow that is needed is declared but not deployed."""
    found = Declared({}, {}, set())
    for declaration in (each for each in workflows if each.is_declaration):
        name, current = declaration.request.name, None
        is_called = any(name in each.declared_children for each in workflows)
        with suppress(PermissionDenied):  # The cluster then refuses a placeholder if it has other code.
            current = await latest_version(client, name)
        if current is not None and has_code(current):
            found.deployed[name] = current
            found.skipped.add(name)
            if text := refusal(declaration, current, Contract.of(current), f"{name} {version_text(current.id)}"):
                found.refusals[name] = text
            if not is_called and _origin(current) == _origin(declaration.request):
                log.warning(
                    "%s is only declared, so %s stays current. If it is meant to do nothing, write `pass`",
                    *(name, version_text(current.id)),
                )
        elif not _can_be_placeholder(declaration, current):
            text = f"the workflow {name} is only declared, and the cluster does not have it. Deploy its code first"
            if is_called or all(each.is_declaration for each in workflows):
                raise DeployError(f"{text}. In a test, pass a workflow of that name to Cluster")
            log.warning("%s", text)
            found.skipped.add(name)
    return found


def has_code(spec: Spec) -> bool:
    """Whether the version is not a placeholder, so that no declaration may replace it."""
    return _stub_of(spec) is None


def _origin(spec: Spec) -> list[tuple[str, str]]:
    return [(each.file, each.name) for each in spec.sources[:1]]


def _stub_of(spec: Spec) -> ast.AST | None:
    """Returns the function of a version whose body is empty."""
    if not spec.sources or any(each.WhichOneof("node") not in ("entrypoint", "nop", "exit") for each in nodes_of(spec)):
        return None
    text = spec.sources[0].text
    with suppress(SyntaxError):
        # A string with less indentation keeps the function indented.
        tree = ast.parse(f"if True:\n{text}" if text[:1].isspace() else text)
        function = next((x for x in ast.walk(tree) if isinstance(x, ast.FunctionDef | ast.AsyncFunctionDef)), None)
        return function if function is not None and is_stub_body(function) else None
    return None


def _can_be_placeholder(declaration: Workflow, current: WfSpec | None) -> bool:
    # Earlier releases registered any empty body, and the workers of such a program must still start.
    if current is not None and any(each.text == current.sources[0].text for each in declaration.request.sources[:1]):
        return True
    result, function = declaration.exchanged[_RESULT], _stub_of(declaration.request)
    raises = function is not None and any(isinstance(each, ast.Raise) for each in ast.walk(function))
    return raises or result in (Any, object, NoneType) or may_be_none(result)


def refusal(declaration: Workflow, owner: Spec, contract: Contract, subject: str) -> str | None:
    """Returns why calls of the declaration would fail in the `owner`'s code, be misread or lose a mask."""
    reasons = "; ".join(dict.fromkeys(_misfits(declaration, owner, contract)))
    return f"the declaration does not fit {subject}: {reasons}. Correct the declaration" if reasons else None


def _misfits(declaration: Workflow, owner: Spec, contract: Contract) -> Iterator[str]:
    mine, theirs = _inputs(declaration.request), _inputs(owner)
    declared, deployed = Contract.declared(declaration.exchanged).types, contract.types
    for name in (name for name, each in theirs.items() if each.required):
        if name not in mine or not mine[name].required:
            yield f"the parameter {name!r} {'has a default only here' if name in mine else 'is missing here'}"
    for name, variable in mine.items():
        place, key = f"the parameter {name!r}", ("input", name)
        if name not in theirs:
            yield f"{place} exists only here"
            continue
        given, wanted = variable.var_def.type_def, theirs[name].var_def.type_def
        if key in deployed:
            yield from (each.text for each in declared_input(declared[key], deployed[key], place))
        elif wanted.HasField("primitive_type") and given.primitive_type != wanted.primitive_type:
            here, there = (VariableType.Name(each.primitive_type) for each in (given, wanted))
            if (here, there) != ("INT", "DOUBLE"):
                yield f"{place} is {here} here and {there} there"
        # The parent would take the result for unmasked, although the child has computed it from a secret.
        if given.masked and not wanted.masked:
            yield f"{place} is masked only here"
    if (result := declaration.exchanged[_RESULT]) is not NoneType:
        if _RESULT in deployed:
            yield from (each.text for each in declared_result(declared[_RESULT], deployed[_RESULT], "the result"))
        exits = owner.thread_specs[owner.entrypoint_thread_name].nodes.values()
        if any(each.exit.return_content.masked for each in exits) and not is_masked(result):
            yield "the result is masked only there"


def _inputs(spec: Spec) -> dict[str, ThreadVarDef]:
    """Any variable of a workflow from the builder can be an input."""
    variables = {each.var_def.name: each for each in spec.thread_specs[spec.entrypoint_thread_name].variable_defs}
    return {name: variables[name] for name in json.loads(spec.module).get("inputs", ())} if spec.module else variables
