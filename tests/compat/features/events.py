"""External events: sent to a WfRun, or to whoever waits for their key."""

from typing import Any

from littlehorse.model import LHErrorType
from littlehorse.workflow import SpawnedThreads, WorkflowThread

from tests.compat.catalogue import shows
from tests.compat.filling import request
from tests.compat.story import Story


@shows("execution 7.4", "tasks-and-events 12.1")
def a_run_waits_for_an_event(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        paid = wf.declare_int("paid")
        paid.assign(wf.wait_for_event("payment"))

    lh.event_def("payment", "INT")
    lh.workflow(entrypoint)
    lh.run()
    lh.event("payment", 42)


@shows("execution 7.4")
def an_event_may_come_before_anybody_waits(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.execute("pack")
        wf.wait_for_event("payment")

    lh.event_def("payment")
    lh.task_def("pack")
    lh.workflow(entrypoint)
    lh.run()
    lh.event("payment", "cash")
    lh.do("pack")


@shows("execution 7.4")
def an_event_may_come_before_its_run(lh: Story) -> None:
    lh.event_def("payment")
    lh.workflow(lambda wf: wf.wait_for_event("payment"))
    lh.event("payment", "cash")
    lh.run()


@shows("execution 7.4", "tasks-and-events 12.2")
def one_event_serves_one_node(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("payment")
        wf.wait_for_event("payment")

    lh.event_def("payment")
    lh.workflow(entrypoint)
    lh.run()
    lh.event("payment", 1, guid="first")
    lh.event("payment", 2, guid="second")


@shows("execution 7.4", "execution 8.1")
def an_event_that_does_not_come_in_time_fails_the_node(lh: Story) -> None:
    lh.event_def("payment")
    lh.workflow(lambda wf: wf.wait_for_event("payment", timeout=1))
    lh.own_words.add("arrive in time")
    lh.run()
    lh.ends()


@shows("execution 7.4", "execution 8.4")
def a_late_event_is_made_up_for(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        waiting = wf.wait_for_event("payment", timeout=1)
        wf.handle_error(waiting, lambda handler: handler.execute("remind"), LHErrorType.TIMEOUT)

    lh.event_def("payment")
    lh.task_def("remind")
    lh.workflow(entrypoint)
    lh.run()
    lh.do("remind")


@shows("tasks-and-events 12.1", "execution 19")
def an_event_is_refused_if_something_is_wrong_with_it(lh: Story) -> None:
    lh.event_def("payment", "INT")
    lh.ask("PutExternalEvent", wf_run_id="run", external_event_def_id="unheard-of", content=1)
    lh.ask("PutExternalEvent", wf_run_id="run", external_event_def_id="payment", content="cash")
    lh.event("payment", 1)
    lh.ask("PutExternalEvent", wf_run_id="run", external_event_def_id="payment", content=2, guid="payment")


@shows("tasks-and-events 12.1", "tasks-and-events 12.2")
def an_event_may_be_meant_for_one_node(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("payment")
        wf.wait_for_event("payment")

    lh.event_def("payment")
    lh.workflow(entrypoint)
    lh.run()
    lh.event("payment", "for the second", thread_run_number=0, node_run_position=2, guid="second")
    lh.event("payment", "for anybody", guid="first")


@shows("tasks-and-events 12.1")
def an_event_gets_an_id_if_it_has_none(lh: Story) -> None:
    lh.event_def("payment")
    lh.ask("PutExternalEvent", wf_run_id="run", external_event_def_id="payment", content="cash")


@shows("tasks-and-events 13.1", "execution 7.4")
def an_event_finds_the_run_that_waits_for_its_key(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("signed", correlation_id=wf.declare_str("document"))

    lh.event_def("signed", correlated_event_config={})
    lh.workflow(entrypoint)
    lh.run(document="contract-1")
    lh.correlate("signed", "contract-2", True)
    lh.correlate("signed", "contract-1", True)
    lh.ends()
    lh.ask("GetCorrelatedEvent", key="contract-1", external_event_def_id="signed")


@shows("tasks-and-events 13.1")
def a_correlated_event_waits_for_whoever_asks_for_its_key(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("signed", correlation_id=wf.declare_str("document"))

    lh.event_def("signed", correlated_event_config={})
    lh.workflow(entrypoint)
    lh.correlate("signed", "contract", "by Ada")
    lh.run("wf", "one", document="contract")
    lh.run("wf", "two", document="contract")
    lh.ends("one")
    lh.ends("two")


@shows(
    "tasks-and-events 13.2",
    own="An INT sent to a correlated event that is declared STR is stored as a STR. LittleHorse keeps the INT.",
)
def an_int_is_sent_to_a_correlated_event_declared_str(lh: Story) -> None:
    lh.event_def("signed", "STR", correlated_event_config={})
    lh.correlate("signed", "contract", 42)
    lh.ask("GetCorrelatedEvent", key="contract", external_event_def_id="signed")


@shows("tasks-and-events 13.1")
def a_correlated_event_may_serve_only_once(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("signed", correlation_id=wf.declare_str("document"))

    lh.event_def("signed", correlated_event_config={"delete_after_first_correlation": True})
    lh.workflow(entrypoint)
    lh.run(document="contract")
    lh.correlate("signed", "contract", "by Ada")
    lh.ends()
    lh.ask("GetCorrelatedEvent", key="contract", external_event_def_id="signed")


@shows("tasks-and-events 13.1")
def a_correlated_event_is_refused_if_something_is_wrong_with_it(lh: Story) -> None:
    lh.event_def("signed", "BOOL", correlated_event_config={})
    lh.event_def("plain")
    lh.ask("PutCorrelatedEvent", external_event_def_id="unheard-of", key="contract", content=True)
    lh.ask("PutCorrelatedEvent", external_event_def_id="plain", key="contract", content=True)
    lh.ask("PutCorrelatedEvent", external_event_def_id="signed", key="", content=True)
    lh.ask("PutCorrelatedEvent", external_event_def_id="signed", key="contract", content="yes")
    lh.correlate("signed", "contract", True)
    lh.ask("PutCorrelatedEvent", external_event_def_id="signed", key="contract", content=True)


@shows("tasks-and-events 13.1", "queries-and-admin 1.8")
def a_key_may_be_masked(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("signed", correlation_id=wf.declare_str("ssn").masked())

    lh.event_def("signed", correlated_event_config={})
    lh.workflow(entrypoint)
    lh.run(ssn="123456789")


@shows("tasks-and-events 13.1")
def a_correlated_event_can_be_deleted(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.wait_for_event("signed", correlation_id=wf.declare_str("document"))

    lh.event_def("signed", correlated_event_config={})
    lh.workflow(entrypoint)
    lh.correlate("signed", "contract", True)
    lh.ask("DeleteCorrelatedEvent", id={"key": "contract", "external_event_def_id": "signed"})
    lh.ask("GetCorrelatedEvent", key="contract", external_event_def_id="signed")
    lh.run(document="contract")


@shows("execution 7.10", "tasks-and-events 14.1")
def a_run_throws_an_event(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        name = wf.declare_str("name")
        wf.throw_event("greeted", wf.format("Hello, {0}", name))
        wf.throw_event("greeted", "again")

    lh.workflow_event_def("greeted", "STR")
    lh.workflow(entrypoint)
    run = lh.run(name="Ada")
    lh.ask("GetWorkflowEvent", wf_run_id=run.id, workflow_event_def_id="greeted", number=1)


@shows("tasks-and-events 14.2")
def somebody_waits_for_what_a_run_throws(lh: Story) -> None:
    lh.workflow_event_def("greeted", "STR")
    lh.workflow(lambda wf: wf.throw_event("greeted", "hello"))
    run = lh.run()
    first = lh.ask("AwaitWorkflowEvent", wf_run_id=run.id, event_def_ids=["greeted"])
    assert first.id.number == 0


@shows("execution 7.10")
def an_event_that_cannot_be_computed_is_not_thrown(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        wf.throw_event("greeted", wf.declare_json_obj("person").with_json_path("$.name"))

    lh.workflow_event_def("greeted", "STR")
    lh.workflow(entrypoint)
    lh.run(person={"age": 36})


@shows("tasks-and-events 12.3")
def an_event_that_nobody_takes_is_forgotten(lh: Story) -> None:
    def gone() -> bool:
        return not lh.stub.ListExternalEvents(request("ListExternalEvents", wf_run_id="run")).results

    lh.event_def("payment", retention_policy={"seconds_after_put": 1})
    lh.event("payment", "cash")
    lh.until(gone, "the event is deleted")
    lh.workflow(lambda wf: wf.wait_for_event("payment"))
    lh.run()


@shows("tasks-and-events 13.1")
def a_correlated_event_is_forgotten_in_time(lh: Story) -> None:
    def gone() -> bool:
        found = request("SearchCorrelatedEvent", external_event_def_id="signed")
        return not lh.stub.SearchCorrelatedEvent(found).results

    lh.event_def("signed", correlated_event_config={"ttl_seconds": 1})
    lh.correlate("signed", "contract", True)
    lh.until(gone, "the event is deleted")
    lh.ask("GetCorrelatedEvent", key="contract", external_event_def_id="signed")


@shows("execution 7.4", "tasks-and-events 13.1")
def three_threads_wait_for_keys_of_their_own(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        def sign(key: str) -> Any:
            return lambda thread: thread.wait_for_event("signed", correlation_id=key)

        documents = [wf.spawn_thread(sign(f"doc-{n}"), f"doc-{n}") for n in (1, 2, 3)]
        wf.wait_for_threads(SpawnedThreads.from_list(*documents))

    lh.event_def("signed", correlated_event_config={})
    lh.workflow(entrypoint)
    lh.run()
    for number in (2, 3, 1):
        lh.correlate("signed", f"doc-{number}", number)
    lh.ends()
