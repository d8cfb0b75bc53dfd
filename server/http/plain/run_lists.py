"""The route that lists runs."""

import json
from collections.abc import Mapping
from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp
from starlette.responses import Response

from konik.api.exports.order import is_latest_first
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, HALTED, HALTING, RUNNING, STARTING
from konik.api.pb.export_rows_pb2 import ListRunRowsRequest, RunRowList
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.programs import stages
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import success
from konik.statemachine import version
from konik.statemachine.rejection import invalid

_STATUSES: Final = {
    "running": (STARTING, RUNNING),
    "paused": (HALTING, HALTED),
    "completed": (COMPLETED,),
    "failed": (ERROR, EXCEPTION),
}


async def list_runs(exchange: HttpExchange) -> Response:
    given = exchange.query
    if "started_by" in given:
        await exchange.require_version(version.REQUESTERS, "started_by")
    request = ListRunRowsRequest(
        search=_search(given),
        inputs=given["inputs"].split(",") if "inputs" in given else [],
        limit=int(given["limit"]) if "limit" in given else None,
        bookmark=bytes.fromhex(given["cursor"]) if "cursor" in given else None,
    )
    page = RunRowList.FromString(await exchange.ask("ListRunRows", request, last_first=is_latest_first(request.search)))
    cursor = {"cursor": page.bookmark.hex()} if page.bookmark else {}
    return success({"runs": [json.loads(row.line) for row in page.results], **cursor})


def _search(given: Mapping[str, str]) -> SearchWfRunRequest:
    search = SearchWfRunRequest(
        wf_spec_name=given.get("workflow"),
        started_by=given.get("started_by"),
        id_prefix=given.get("id_prefix"),
        statuses=_STATUSES.get(given.get("status", ""), ()),
        held_only=given.get("status") == "held",
        earliest_start=_timestamp(given, "since"),
        latest_start=_timestamp(given, "until"),
        roots_only="workflow" not in given and given.get("children", "").lower() != "true",
    )
    if "stage" in given:
        if "workflow" not in given:
            raise invalid("the parameter stage needs the parameter workflow")
        search.input_filters.add(path=stages.PATH).value.str = given["stage"]
    return search


def _timestamp(given: Mapping[str, str], name: str) -> Timestamp | None:
    if name not in given:
        return None
    timestamp = Timestamp()
    try:
        timestamp.FromJsonString(given[name])
    except ValueError:
        raise invalid(f"the parameter {name} must be a time such as 2027-01-31T09:00:00Z. Write + as %2B") from None
    return timestamp
