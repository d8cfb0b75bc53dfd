"""A workflow with searchable variables, and the calls that find its runs."""

from datetime import timedelta

from konik.api.pb.enums_pb2 import STR
from konik.api.pb.overview_pb2 import FindRunsRequest, RunMatchList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import to_value

LINK = "https://files.example.com/customers/documents/2030/applications/signed/"


def parcel(wf):
    address = wf.declare_str("address").searchable()
    wf.declare_str("pin", "hunter").searchable().masked()
    wf.declare_json_obj("sender", {"town": "Quito"}).searchable_on("$.town", STR)
    wf.declare_json_arr("notes", [{"link": "see " + LINK}]).searchable()
    wf.sleep(3600)
    address.assign("Lima")


def start(cluster, id, flow, *arguments):
    if flow is parcel:
        address = {"address": to_value(*arguments)}
        cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="parcel", id=id, variables=address))
    else:
        cluster.start(flow.options(id=id), *arguments)
    cluster.skip(timedelta(seconds=1))


def ids(cluster, text, **options):
    return [each.id for each in cluster.find(text, **options).runs]


def pages(cluster, text, limit=1):
    request, found = FindRunsRequest(text=text, limit=limit), []
    while not found or request.bookmark:
        found.append(cluster.engine.get("FindRuns", request, RunMatchList))
        request.bookmark = found[-1].bookmark
    return found


def paged_ids(cluster, text, limit=1):
    return [each.run.id.id for page in pages(cluster, text, limit) for each in page.results]
