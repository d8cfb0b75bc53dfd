"""Queries on limits, their keys, and the permits of a WfRun."""

from itertools import filterfalse, islice
from operator import attrgetter

from konik.api.pb.limits_pb2 import (
    ClaimList,
    GetLimitKeyRequest,
    LimitKey,
    LimitKeyDetails,
    LimitKeyList,
    LimitList,
    LimitSummary,
    ListClaimsRequest,
    ListLimitKeysRequest,
    ListLimitsRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine import limits, meta
from konik.statemachine.context import Reader
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import everything, fill
from konik.statemachine.registry import query
from konik.statemachine.rejection import not_found
from konik.statemachine.runs.permits import limit_keys, waiters
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    CLAIMS,
    LIMIT_DEFS,
    LIMIT_KEYS,
    limit_def_key,
    limit_key,
    limit_keys_prefix,
)


@query("ListLimits", ListLimitsRequest, (ACL_WORKFLOW, READ))
def list_limits(reader: Reader, request: ListLimitsRequest) -> LimitList:
    def pick(raw: bytes) -> bytes:
        summary = LimitSummary(limit=LIMIT_DEFS.parse(raw))
        summary.waiters, since_ms = waiters.backlog(reader.txn, reader.tenant, summary.limit.name)
        if since_ms is not None:
            set_timestamp(summary.waiting_since, since_ms)
        return summary.SerializeToString()

    prefix = limit_def_key(reader.tenant, request.name) if request.name else keys.LIMIT_DEF + keys.text(reader.tenant)
    return fill(reader, request, LimitList(), everything(prefix), pick=pick, at_least=1)


@query("ListLimitKeys", ListLimitKeysRequest, (ACL_WORKFLOW, READ))
def list_limit_keys(reader: Reader, request: ListLimitKeysRequest) -> LimitKeyList:
    wanted = everything(limit_keys_prefix(reader.tenant, request.name))
    return fill(
        reader, request, LimitKeyList(), wanted, pick=lambda raw: visible(LIMIT_KEYS.parse(raw)).SerializeToString()
    )


@query("GetLimitKey", GetLimitKeyRequest, (ACL_WORKFLOW, READ), "id")
def get_limit_key(reader: Reader, request: GetLimitKeyRequest) -> LimitKeyDetails:
    """Raises NOT_FOUND for an unknown limit. A key that is not stored is idle."""
    if reader.definition(LIMIT_DEFS, limit_def_key(reader.tenant, request.id.name)) is None:
        raise not_found(f"there is no limit {request.id.name}; `konik limit list` shows the limits")
    state = reader.load(LIMIT_KEYS, limit_key(reader.tenant, request.id)) or LimitKey(id=request.id)
    closed_ms = limit_keys.limit_closed_ms(reader, request.id.name)
    if closed_ms > max(meta.now_ms(reader.txn), milliseconds(state.closed_until)):
        set_timestamp(state.closed_until, closed_ms)
    details = LimitKeyDetails(key=state, settings=limit_keys.settings_of(reader, state))
    rows = waiters.rows(reader.tenant, request.id)
    for listed, part in ((details.holders, waiters.HOLDERS), (details.waiters, waiters.QUEUE)):
        found = islice(waiters.listed(reader.txn, rows + part), limits.PERMITS_LISTED_MAX)
        is_hidden = waiters.is_borrowing_call if part == waiters.HOLDERS else attrgetter("is_placeholder")
        listed.extend(filterfalse(is_hidden, found))
    if request.permit and (place := waiters.place_of(reader.txn, rows, request.permit)) is not None:
        details.ahead = waiters.ahead_of(reader.txn, rows, place)
    return visible(details)


@query("ListClaims", ListClaimsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_claims(reader: Reader, request: ListClaimsRequest) -> ClaimList:
    wanted = everything(keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_CLAIM)
    return fill(reader, request, ClaimList(), wanted, pick=lambda raw: visible(CLAIMS.parse(raw)).SerializeToString())
