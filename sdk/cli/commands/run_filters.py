"""`konik list --version` and `--where`, which need the workflow's versions and types."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from copy import deepcopy

from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.sdk.cli.commands.start import request_of
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.filters import argument_values, equalities, input_values, refuse_doubled_equals
from konik.sdk.cli.parameters import parameters_of
from konik.sdk.cli.searches import Matches, latest
from konik.sdk.cli.spec_names import current_spec, spec_name
from konik.sdk.client.async_client import Client
from konik.sdk.client.deployment.plans import stored_versions
from konik.sdk.client.marked_places import unsearchable
from konik.sdk.client.recordings import changed_variables
from konik.sdk.errors import FailedPrecondition, InvalidArgument
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration.contracts import Contract
from konik.sdk.resources.searches import search_request


def filtered(
    request: SearchWfRunRequest, version: str | None, where: list[str], limit: int
) -> Callable[[Client], Awaitable[Matches]]:
    """Returns a search for runs of the request's workflow. Raises UsageError for a malformed filter."""
    workflow, wanted = request.wf_spec_name, equalities(where)

    async def find(client: Client) -> Matches:
        request.wf_spec_name = await spec_name(client, workflow)
        if version is not None:
            (found,) = await stored_versions(client, request.wf_spec_name, version)
            request.wf_spec_major_version, request.wf_spec_revision = found.major_version, found.revision
        if wanted:
            return await _latest_where(client, request, wanted, limit)
        return Matches(await latest(client, request, limit), request)

    return find


async def _latest_where(client: Client, search: SearchWfRunRequest, where: dict[str, str], limit: int) -> Matches:
    """Filters by inputs for a path, and by current values for a variable's name.

    The two are the same for a searchable parameter that the workflow never assigns, so the index is tried first.
    """
    spec = await current_spec(client, search.wf_spec_name)
    if spec.id.name.startswith(TASK_PREFIX):
        arguments, search = argument_values(await parameters_of(client, spec), where), deepcopy(search)
        search.input_filters.extend(search_request(None, where=arguments).input_filters)
        if not (jobs := await latest(client, search, limit)):
            refuse_doubled_equals(f"{name}={text}" for name, text in where.items())
        return Matches(jobs, search)
    if (problem := unsearchable(Contract.of(spec).types, where)) is not None:
        raise UsageError(problem)
    variables = {each.var_def.name for each in spec.thread_specs[spec.entrypoint_thread_name].variable_defs}
    names = {name for name in where if name in variables or "." not in name}
    indexed = {field.path for field in spec.input_index.fields} - changed_variables(spec)

    async def find(by_variable: set[str]) -> Matches:
        request = deepcopy(search)
        given = [f"{name}={where[name]}" for name in sorted(by_variable)]
        for name, value in (await request_of(client, spec.id.name, given)).variables.items():
            request.variable_filters.add(var_name=name, value=value)
        values, problems = input_values(spec, {path: where[path] for path in sorted(where.keys() - by_variable)})
        request.input_filters.extend(search_request(None, where=values).input_filters)
        try:
            runs = await latest(client, request, limit)
        except InvalidArgument:
            if not problems:
                raise
            runs = []
        if not runs:
            refuse_doubled_equals(f"{name}={text}" for name, text in where.items())
            if problems:
                raise UsageError(problems[0])
        return Matches(runs, request)

    if names & indexed:
        with suppress(FailedPrecondition):  # An earlier version did not index the parameter.
            return await find(names - indexed)
    return await find(names)
