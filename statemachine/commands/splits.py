"""The internal commands of a split. `partitions/split/` explains the protocol."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.forks_pb2 import AdvanceSplit, BeginSplit, ReportCopy, SplitState
from konik.api.pb.splits_pb2 import Split
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.registry import internal
from konik.statemachine.splits import phases, plans


@internal("konik.BeginSplit", BeginSplit, since=version.PARTITIONS)
def begin_split(context: Context, request: BeginSplit) -> Split:
    return plans.begin(context, request.parent, request.voters)


@internal("konik.RecordSplit", Split, since=version.PARTITIONS)
def record_split(context: Context, progress: Split) -> Empty:
    plans.record(context, progress)
    return Empty()


@internal("konik.AdvanceSplit", AdvanceSplit, since=version.PARTITIONS)
def advance_split(context: Context, request: AdvanceSplit) -> SplitState:
    return phases.on_advance(context, request)


@internal("konik.ReportCopy", ReportCopy, since=version.PARTITIONS)
def report_copy(context: Context, report: ReportCopy) -> Empty:
    phases.on_report(context, report)
    return Empty()
