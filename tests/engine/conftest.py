from typing import Any

import pytest

from konik.statemachine.context import Context
from konik.statemachine.entry import Command
from konik.statemachine.execution.calls import CallRunner
from konik.statemachine.indexing import index_entries
from konik.statemachine.indexing.indexes import INDEXED
from konik.statemachine.registry import StoredAnswer
from konik.statemachine.splits import records
from konik.statemachine.storage.tables import Table
from tests.engine.homes import homes_of
from tests.engine.workshop import Cluster


@pytest.fixture
def cluster() -> Cluster:
    return Cluster()


@pytest.fixture(autouse=True)
def every_step_writes_in_one_home(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whatever these tests do. Commands of nodes are for the whole log: they hand out tasks of many WfRuns."""
    execute, commit = CallRunner._execute, Context.commit
    of_a_node = set[int]()

    def noted(calls: CallRunner, progress: Any, context: Context, command: Command) -> bytes | StoredAnswer:
        if command.method.startswith("konik."):
            of_a_node.add(id(context))
        return execute(calls, progress, context, command)

    def checked(context: Context) -> None:
        context.flush()
        homes = homes_of(context.txn)
        if id(context) in of_a_node:
            of_a_node.remove(id(context))
        elif records.STATE_KEY not in context.txn._writes:  # The sweep of a split deletes in many homes.
            assert len(homes) <= 1, f"one step writes in {sorted(homes)}"
        commit(context)

    monkeypatch.setattr(CallRunner, "_execute", noted)
    monkeypatch.setattr(Context, "commit", checked)


@pytest.fixture(autouse=True)
def no_change_passes_the_index_by(monkeypatch: pytest.MonkeyPatch) -> None:
    """Where only an object's status is looked at, nothing else has changed that it is found by."""
    update = index_entries.update

    def checked(context: Context, table: Table[Any], stored: bytes, message: Any, was: Any = None) -> Any:
        if was is not None:
            indexed = INDEXED[table]
            before, after = (
                facts and (facts[:-1], indexed.created(each), indexed.id(each))
                for each in (table.parse(stored), message)
                for facts in [indexed.facts(context, each)]
            )
            assert before == after
        return update(context, table, stored, message, was)

    monkeypatch.setattr(index_entries, "update", checked)
