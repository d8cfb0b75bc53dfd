"""Filters on the values of variables, for searches of WfRuns.

A filter tests equality without any conversion. Two JSON values are equal if their stored forms are. A filter sees the
value that a client would see, so it cannot reveal a masked one.
"""

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, STR
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import SearchWfRunRequest, VariableMatch
from konik.api.pb.wf_spec_pb2 import INHERITED_VAR
from konik.statemachine.context import Reader
from konik.statemachine.definitions import every_version
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import INDEX_TEXT_BYTES_MAX, VERSIONS_COMPARED_MAX
from konik.statemachine.limits.names import INPUT
from konik.statemachine.plan.places import within
from konik.statemachine.queries.shared.joins import Entries
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.engine import current_value
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import canonical
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.text.render import index_text
from konik.statemachine.values.value import kind, without_tags

_ENTRYPOINT = 0
_SCALARS = frozenset((STR, INT, DOUBLE, BOOL))


class VariableFilter:
    """Matches WfRuns whose entrypoint thread has a variable with the given value."""

    def __init__(self, reader: Reader, wanted: VariableMatch) -> None:
        """Raises INVALID_ARGUMENT for a malformed JSON value."""
        self._name = wanted.var_name
        self._part = variable_part(_ENTRYPOINT, wanted.var_name)
        with within(f"the filter on variable {wanted.var_name}"):
            self._wanted = ingest(wanted.value, None, "value", reader)
        self._value = canonical(without_tags(self._wanted))

    def matches(self, reader: Reader, wf_run_id: WfRunId) -> bool:
        variable = reader.load(VARIABLES, keys.wf_run(reader.tenant, wf_run_id) + self._part)
        if variable is None:
            return False
        return canonical(without_tags(visible(current_value(reader, variable)).value)) == self._value

    def in_index(self, reader: Reader, wf_spec: str, bookmark: bytes) -> bytes | None:
        """Returns the prefix of index entries that include every match, or None if the index is not usable.

        A bookmark keeps its search on the same index, even if the WfSpec has got new versions since the first page.
        """
        if kind(self._wanted) not in _SCALARS or self._name == INPUT:
            return None
        prefix = indexes.variables(reader.tenant, wf_spec, self._name, index_text(self._wanted))
        known = bookmark.startswith(prefix) if bookmark else self._always_indexed(reader, wf_spec)
        return prefix if known else None

    def entries(self, reader: Reader, wf_spec: str) -> Entries | None:
        """Returns the index entries of exactly the matching variables, for a join. Returns None if they are not exact.

        Every version must declare the variable with this type. Otherwise a migration may have added it after the start
        of a WfRun, and its entry would not have the WfRun's start time.
        """
        of = kind(self._wanted)
        if of not in _SCALARS or self._name == INPUT:
            return None
        text = index_text(self._wanted)
        if len(text.encode()) > INDEX_TEXT_BYTES_MAX:
            return None  # The index holds it truncated.
        for seen, plan in enumerate(every_version(reader, wf_spec)):
            declared = plan.entrypoint.variables.get(self._name)
            if declared is None or seen == VERSIONS_COMPARED_MAX:
                return None
            type = declared.var_def.type_def
            is_plain = type.WhichOneof("defined_type") == "primitive_type" and type.primitive_type == of
            # A masked or inherited variable has no index entry of this WfRun, so a join would miss it.
            if not is_plain or not declared.searchable or type.masked or declared.access_level == INHERITED_VAR:
                return None
        return Entries(indexes.variables(reader.tenant, wf_spec, self._name, text), self._name)

    def _always_indexed(self, reader: Reader, wf_spec: str) -> bool:
        """Returns whether the variable is indexed in every version that declares it and may have WfRuns."""
        for seen, plan in enumerate(every_version(reader, wf_spec)):
            declared = plan.variables.get(self._name)
            if seen == VERSIONS_COMPARED_MAX:
                return False
            if declared is not None and (not declared.searchable or declared.var_def.type_def.masked):
                return False
        return True


def filters_of(reader: Reader, request: SearchWfRunRequest) -> list[VariableFilter]:
    """Returns the filters of a search that names a WfSpec.

    Raises INVALID_ARGUMENT if the WfSpec does not exist, or its entrypoint thread lacks one of the variables.
    """
    plan = require_version(
        reader,
        request.wf_spec_name,
        request.wf_spec_major_version if request.HasField("wf_spec_major_version") else None,
        request.wf_spec_revision if request.HasField("wf_spec_revision") else None,
    )
    for wanted in request.variable_filters:
        if wanted.var_name not in plan.entrypoint.variables:
            known = ", ".join(sorted(plan.entrypoint.variables)) or "none"
            raise invalid(
                f"WfSpec {request.wf_spec_name} has no variable {wanted.var_name} in its entrypoint thread; "
                f"it declares {known}"
            )
    return [VariableFilter(reader, wanted) for wanted in request.variable_filters]
