"""A failure's message shows the offending value, unless it comes from masked data. See also test_canaries.py."""

import pytest
from littlehorse.workflow import SpawnedThreads

from konik.api.pb.enums_pb2 import STR
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.statemachine import limits
from tests.engine.reading import thread
from tests.engine.workshop import Cluster, value
from tests.samples import sample

VALUES = {"text": "nope", "whole": 10**15, "template": "{nope"}


def failure(cluster, work, *, masked=False, change=lambda nodes: None):
    def workflow(wf):
        declared = {"text": wf.declare_str("text"), "whole": wf.declare_int("whole")}
        declared |= {"template": wf.declare_str("template"), "items": wf.declare_json_arr("items", [1])}
        work(wf, {name: each.masked() if masked else each for name, each in declared.items()})

    cluster.put_workflow(lambda wf: None, "child")
    cluster.put_workflow(workflow, change=lambda request: change(request.thread_specs["entrypoint"].nodes))
    cluster.start(**VALUES)
    return thread(cluster, 0).error_message


def reading(kind, field, name):
    """Returns a change that makes `field` of the node of that kind read a variable, which the builder cannot say."""

    def change(nodes):
        (part,) = [getattr(node, kind) for node in nodes.values() if node.HasField(kind)]
        field(part).CopyFrom(VariableAssignment(variable_name=name))

    return {"change": change}


def _formats(wf, of):
    wf.complete(wf.format("{0}", 1))


CASES = {
    "dynamic task": (
        lambda wf, of: wf.execute(of["text"]),
        {},
        "Failed calculating dynamic task: No TaskDef named nope!",
    ),
    "child workflow": (
        lambda wf, of: wf.run_wf("other"),
        reading("run_child_wf", lambda node: node.wf_spec_var, "text"),
        "Couldn't find WfSpec nope",
    ),
    "child id": (
        lambda wf, of: wf.run_wf("child"),
        reading("run_child_wf", lambda node: node.child_id, "template"),
        "inner hyphens only, not '{nope'",
    ),
    "cast": (lambda wf, of: of["whole"].assign(of["text"].cast_to_int()), {}, "Cannot parse 'nope' as INT"),
    "index": (
        lambda wf, of: of["items"].assign(of["items"].remove_index(of["whole"])),
        {},
        "Index out of bounds: 1000000000000000",
    ),
    "power": (lambda wf, of: of["whole"].assign(of["whole"].pow(2)), {}, "1000000000000000 ^ 2 is out of range"),
    "template": (
        _formats,
        reading("exit", lambda node: node.return_content.format_string.format, "template"),
        "'{nope' is no placeholder",
    ),
    "date": (lambda wf, of: wf.sleep(1), reading("sleep", lambda node: node.iso_date, "text"), "not 'nope'"),
    "time": (
        lambda wf, of: wf.sleep(1),
        reading("sleep", lambda node: node.timestamp, "whole"),
        "not 1000000000000000 ms after 1970",
    ),
    "thread": (
        lambda wf, of: wf.wait_for_threads(SpawnedThreads.from_list(wf.spawn_thread(lambda child: None, "child"))),
        reading("wait_for_threads", lambda node: node.threads.threads[0].thread_run_number, "whole"),
        "there is no thread 1000000000000000 to wait for",
    ),
}
each_case = pytest.mark.parametrize(("work", "options", "shown"), CASES.values(), ids=CASES)


def assert_hidden(message):
    assert message and "nope" not in message and "1000000" not in message


@each_case
def test_a_value_that_is_not_masked_is_shown(cluster, work, options, shown):
    assert shown in failure(cluster, work, **options)


@each_case
def test_a_masked_value_is_not_shown(cluster, work, options, shown):
    assert_hidden(failure(cluster, work, masked=True, **options))


@each_case
def test_version_2_shows_no_value(work, options, shown):
    assert_hidden(failure(Cluster(active_version=2), work, **options))


def test_the_messages_that_littlehorses_clients_compare_are_exact(cluster):
    work, options, shown = CASES["child workflow"]
    assert failure(cluster, work, **options) == shown == "Couldn't find WfSpec nope"


@pytest.mark.parametrize("masked", [False, True])
def test_the_name_of_a_dynamic_task_is_shown_whatever_else_its_node_reads(cluster, masked):
    def workflow(wf):
        name, secret = wf.declare_str("task"), wf.declare_str("secret").masked()
        secret.assign(wf.execute(wf.format("{0}", name.masked() if masked else name), secret))

    cluster.put_workflow(workflow)
    cluster.start(task="nope", secret="hidden")
    message = thread(cluster, 0).error_message
    assert ("No TaskDef named nope!" in message) is not masked and "hidden" not in message


def test_a_long_value_is_shortened(cluster):
    cluster.put_workflow(lambda wf: wf.execute(wf.declare_str("task")) and None)
    cluster.start(task="n" * 5_000)
    assert thread(cluster, 0).error_message.endswith(f"named {'n' * 100}…!")


@pytest.mark.parametrize("masked", [False, True])
@pytest.mark.parametrize("source", ["task", "event"])
def test_an_output_is_shown_unless_its_definition_masks_it(cluster, source, masked):
    returns = {"return_type": {"primitive_type": STR, "masked": masked}}
    cluster.call("PutTaskDef", PutTaskDefRequest(name="source", return_type=returns))
    cluster.call("PutExternalEventDef", PutExternalEventDefRequest(name="source", content_type=returns))

    def workflow(wf):
        number = wf.declare_int("number")
        number.assign((wf.execute("source") if source == "task" else wf.wait_for_event("source")).cast_to_int())

    cluster.put_workflow(workflow)
    cluster.start()
    if source == "task":
        cluster.report(cluster.poll("source"), output=value("nope"))
    else:
        cluster.event("source", "nope")
    message = thread(cluster, 0).error_message
    assert "Cannot parse" in message and ("'nope'" in message) is not masked


def put_source(cluster, *, masked):
    returns = {"return_type": {"primitive_type": STR, "masked": masked}}
    cluster.call("PutTaskDef", PutTaskDefRequest(name="source", return_type=returns))
    cluster.call("PutExternalEventDef", PutExternalEventDefRequest(name="source", content_type=returns))


USES = {
    "dynamic task": lambda wf, output: wf.execute(wf.format("t-{0}", output)),
    "argument": lambda wf, output: wf.execute("count", output.cast_to_int()),
    "mutation": lambda wf, output: wf.declare_int("number").assign(output.cast_to_int()),
}


@pytest.mark.parametrize(("masked", "version"), [(False, 3), (True, 3), (False, 2)])
@pytest.mark.parametrize("source", ["task", "event"])
@pytest.mark.parametrize("use", sample(USES.values(), every=3), ids=USES)
def test_so_is_the_output_of_an_earlier_node(use, source, masked, version):
    cluster = Cluster(active_version=version)
    put_source(cluster, masked=masked)
    cluster.put_task_def("count", "number:INT")
    cluster.put_task_def("between")

    def workflow(wf):
        output = wf.execute("source") if source == "task" else wf.wait_for_event("source")
        wf.execute("between")
        use(wf, output)

    cluster.put_workflow(workflow)
    cluster.start()
    (cluster.do if source == "task" else cluster.event)("source", "nope")
    cluster.do("between")
    message = thread(cluster, 0).error_message
    assert message and ("nope" in message) is (not masked and version == 3)


def test_an_output_is_not_traced_beyond_a_limit(cluster, monkeypatch):
    monkeypatch.setattr(limits, "TRACED_NODE_RUNS_MAX", 1)
    put_source(cluster, masked=False)
    cluster.put_workflow(lambda wf: USES["dynamic task"](wf, wf.execute("source")) and None)
    cluster.start()
    cluster.do("source", "nope")
    assert_hidden(thread(cluster, 0).error_message)


def test_a_value_for_a_masked_parameter_is_not_shown(cluster):
    put_source(cluster, masked=False)
    number = {"name": "number", "type_def": {"primitive_type": "INT", "masked": True}}
    cluster.call("PutTaskDef", PutTaskDefRequest(name="count", input_vars=[number]))
    cluster.put_workflow(lambda wf: USES["argument"](wf, wf.execute("source")) and None)
    cluster.start()
    cluster.do("source", "nope")
    assert_hidden(thread(cluster, 0).error_message)


def test_a_task_that_timed_out_does_not_reveal_its_masked_output_of_the_round_before(cluster):
    put_source(cluster, masked=True)
    cluster.put_task_def("count", "number:INT")

    def workflow(wf):
        rounds = wf.declare_int("rounds", 0)

        def body(loop):
            output = loop.execute("source", timeout_seconds=1)
            loop.handle_error(output, lambda handler: None)
            loop.do_if(rounds.is_equal_to(1), lambda second: second.execute("count", output.cast_to_int()))
            loop.execute("count", 0)
            rounds.assign(rounds.add(1))

        wf.do_while(rounds.is_less_than(2), body)

    cluster.put_workflow(workflow)
    cluster.start()
    cluster.do("source", "nope")
    cluster.do("count")
    cluster.poll("source")
    cluster.wait(2)
    message = thread(cluster, 0).error_message
    assert "Cannot parse" in message and "nope" not in message
