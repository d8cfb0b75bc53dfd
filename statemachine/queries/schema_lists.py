"""ListSchemas, which gives the types of everything that a caller may use. The OpenAPI document is built from it."""

from collections.abc import Iterator
from functools import partial
from hashlib import blake2b

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest
from konik.api.pb.schemas_pb2 import ListedSchema, ListSchemasRequest, SchemaList
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_TASK, ACL_USER_TASK, ACL_WORKFLOW, ANSWER, READ, RUN
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.exchanges import failures
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.definitions import latest_key
from konik.statemachine.indexing import indexes
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.plan.programs import Programs
from konik.statemachine.queries.definitions import get_latest_wf_spec
from konik.statemachine.queries.schemas import types_of
from konik.statemachine.registry import query
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.storage import keys

_OF_PARTS = (ACL_EXTERNAL_EVENT, RUN), (ACL_USER_TASK, READ), (ACL_USER_TASK, RUN), (ACL_USER_TASK, ANSWER)
"""The permissions that reach an event or a form of any workflow."""


@query("ListSchemas", ListSchemasRequest, None)
def list_schemas(reader: Reader, request: ListSchemasRequest) -> SchemaList:
    """Describes the current versions. Raises FAILED_PRECONDITION for too many names, or an outdated bookmark."""
    page, names, size = SchemaList(), wf_spec_names(reader, request.prefix), 0
    may_use_parts = any(reader.allows(each, None) for each in _OF_PARTS)
    may_serve = all(reader.allows((ACL_TASK, each), None) for each in (RUN, READ))
    if not (may_use_parts or may_serve) and not any(reader.allows((ACL_WORKFLOW, each), None) for each in (RUN, READ)):
        return page
    if request.bookmark and request.bookmark not in map(_bookmark, names):  # This skips the earlier pages.
        raise failed_precondition("a workflow or a job was deleted while the schemas were listed. List them again")
    for count, name in enumerate(names, 1):
        own = ListedSchema.JOB if is_task_name(name) else ListedSchema.WORKFLOW, name.removeprefix(TASK_PREFIX)
        access = partial(_access, reader, name)
        if any(access(*own)) or may_serve or (may_use_parts and not is_task_name(name)):
            spec = get_latest_wf_spec(reader, GetLatestWfSpecRequest(name=name))
            # A plan for each workflow would push those of live runs out of the cache.
            found = list(types_of(reader, spec, Programs(spec)).listed(*own, access))
            page.results.extend(found)
            size += sum(len(each.schema) for each in found)
        if count == limits.PAGE_RESULTS_DEFAULT or size + reader.loaded_bytes > limits.SCHEMA_PAGE_BYTES_MAX:
            page.bookmark = _bookmark(name)
            break
    return page


def failures_of(reader: Reader, task: str) -> set[str]:
    """Returns the business errors that are listed for a declared task: those of each current version that calls it."""
    found = set[str]()
    for name in wf_spec_names(reader, ""):
        stored = reader.txn.get(latest_key(reader, name, None, None) or b"") or b""
        if task.encode() in stored:  # This spares the other versions their parsing.
            typed = Programs(WfSpec.FromString(stored)).typed
            found.update(failures(typed.document) if task in typed.notes.declarations else ())
    return found


def _bookmark(name: str) -> bytes:
    """It is a digest, because the caller may have no permission for the last workflow of a page."""
    return blake2b(name.encode(), digest_size=16).digest()


def wf_spec_names(reader: Reader, prefix: str) -> Iterator[str]:
    """Yields the WfSpecs of the workflows and jobs with that prefix. Their older versions cost nothing."""
    every, count = indexes.wf_specs(reader.tenant), 0
    for each in [prefix] if TASK_PREFIX.startswith(prefix) else [prefix, TASK_PREFIX + prefix]:
        start = every + keys.text_prefix(each)
        stop = keys.after(start)
        while (found := reader.first(start, stop)) is not None:
            if (count := count + 1) > limits.DESCRIBED_NAMES_MAX:
                raise failed_precondition(
                    f"more than {limits.DESCRIBED_NAMES_MAX:,} workflows and jobs match. Select fewer with `prefix`"
                )
            name = WfSpecId.FromString(found[1]).name
            start = keys.after(every + keys.rare_text(name))
            if name.removeprefix(TASK_PREFIX).startswith(prefix):
                yield name


def _access(reader: Reader, wf_spec: str, kind: ListedSchema.Kind, name: str) -> tuple[bool, bool]:
    """Returns `may_send` and `may_read`."""
    if kind == ListedSchema.FAILURE:  # It is only listed with its workflow or its task.
        return False, True
    if kind == ListedSchema.TASK:
        may_serve = all(reader.allows((ACL_TASK, each), name) for each in (RUN, READ))
        return may_serve, may_serve
    if kind == ListedSchema.FORM:
        may_answer, may_run, may_read = (reader.allows((ACL_USER_TASK, each), name) for each in (ANSWER, RUN, READ))
        return may_answer or may_run, may_answer or may_read
    may_read = reader.allows((ACL_WORKFLOW, READ), wf_spec)
    if kind in (ListedSchema.WORKFLOW, ListedSchema.JOB):
        may_start = reader.allows((ACL_WORKFLOW, RUN), wf_spec)
        return may_start and (kind == ListedSchema.WORKFLOW or reader.allows((ACL_TASK, RUN), name)), may_read
    return reader.allows((ACL_EXTERNAL_EVENT, RUN), name), may_read and kind == ListedSchema.REQUEST
