"""A minimal client and worker that speak to every release. Requests and answers are protobuf JSON.

Some of `applications/` use it under a release's interpreter, so it imports only the contract.
"""

import json
import queue

import grpc
from google.protobuf import json_format, message_factory

from konik.api.pb import changes_pb2, forms_pb2, limits_pb2, overview_pb2, runs_pb2, schedule_control_pb2, service_pb2

SECONDS_MAX = 30
SERVICES = {"littlehorse.LittleHorse": service_pb2.DESCRIPTOR.services_by_name["LittleHorse"]} | {
    service.full_name: service
    for module in (changes_pb2, forms_pb2, limits_pb2, overview_pb2, runs_pb2, schedule_control_pb2)
    for service in module.DESCRIPTOR.services_by_name.values()
}
METHODS = {
    method.name: (f"/{service}/{method.name}", method)
    for service, declared in SERVICES.items()
    for method in declared.methods
}
_SOLD_OUT = ["SoldOut", "Failure", "Exception"]


class Built(dict):
    """An object whose sender claims that its class has built it. No node asks about it, but a run's step does."""


def value(given):
    """Returns a Python value as a VariableValue."""
    if isinstance(given, Built):
        return value(dict(given)) | {"claim": "built"}
    if isinstance(given, dict | list):
        return {"json_obj" if isinstance(given, dict) else "json_arr": json.dumps(given)}
    return {type(given).__name__: given}


def _codec(method):
    request, answer = (message_factory.GetMessageClass(kind) for kind in (method.input_type, method.output_type))
    return (
        lambda fields: json_format.ParseDict(fields, request()).SerializeToString(),
        lambda raw: json_format.MessageToDict(answer.FromString(raw), preserving_proto_field_name=True),
    )


class Api:
    def __init__(self, address, tenant=None):
        self.address, self._metadata = address, [("tenantid", tenant)] if tenant else []
        self._channel = grpc.insecure_channel(address, options=[("grpc.use_local_subchannel_pool", 1)])
        self.settle = lambda: None
        """Waits for the messages between partitions. One partition has none."""

    def close(self):
        self._channel.close()

    def call(self, method, request=None, /, *, metadata=(), seconds=SECONDS_MAX, **fields):
        path, declared = METHODS[method]
        send = self._channel.unary_unary(path, *_codec(declared))
        return send(request or fields, timeout=seconds, metadata=[*self._metadata, *metadata], wait_for_ready=True)

    def cluster_time(self):
        """Returns the time with which the node dates request ids, in seconds."""
        path, declared = METHODS["Whoami"]
        _, call = self._channel.unary_unary(path, *_codec(declared)).with_call({}, timeout=SECONDS_MAX)
        return int(dict(call.trailing_metadata()).get("konik-time", 0)) / 1000

    def ask(self, method, request):
        """Returns the answer, or the status code of the refusal."""
        try:
            return self.call(method, request)
        except grpc.RpcError as error:
            return error.code().name

    def results(self, method, **fields):
        """Returns all results of a search or list."""
        return self.call(method, limit=1000, **fields).get("results", [])

    def run(self, wf_spec, id, version=None, **variables):
        versions = {} if version is None else {"major_version": version[0], "revision": version[1]}
        variables = {name: value(given) for name, given in variables.items()}
        self.call("RunWf", wf_spec_name=wf_spec, id=id, variables=variables, **versions)
        self.settle()

    def send(self, run, event, content, **fields):
        run = {"id": run} if isinstance(run, str) else run
        fields |= {"wf_run_id": run, "external_event_def_id": {"name": event}, "content": value(content)}
        self.call("PutExternalEvent", fields)

    def correlate(self, key, event, content):
        self.call("PutCorrelatedEvent", key=key, external_event_def_id={"name": event}, content=value(content))
        self.settle()

    def poll(self, task_def, **fields):
        """Asks for one task now. Returns a function that waits for it and closes the stream."""
        path, declared = METHODS["PollTask"]
        requests, revision = queue.SimpleQueue(), 2 if task_def == "quote" else 0
        requests.put({"task_def_id": {"name": task_def}, "client_id": "worker", "task_def_revision": revision} | fields)
        send = self._channel.stream_stream(path, *_codec(declared))
        stream = send(iter(requests.get, None), timeout=SECONDS_MAX, metadata=self._metadata)

        def receive():
            try:
                return next(stream)["result"]
            except grpc.RpcError as error:
                raise AssertionError(f"no task of {task_def} was delivered") from error
            finally:
                requests.put(None)
                stream.cancel()

        return receive

    def work(self, task_def, count=None):
        """Executes `count` tasks, by default all that wait. Returns how many."""
        if count is None:
            count = len(self.results("SearchTaskRun", task_def_name=task_def, status="TASK_SCHEDULED"))
        for _ in range(count):
            self.execute(self.poll(task_def)())
        return count

    def execute(self, task):
        name, attempt = task["task_def_id"]["name"], task.get("attempt_number", 0)
        argument = task["variables"][0]["value"]["str"]
        if name in ("refuse", "sell-out"):
            exception = {"name": "sold-out", "message": "none left", "content": value(f"instead of {argument}")}
            self.report(task, status="TASK_EXCEPTION", exception=exception | {"classes": _SOLD_OUT})
        elif name == "crash" or (name == "flaky" and attempt == 0):
            self.fail(task)
        else:
            self.report(task, status="TASK_SUCCESS", output=value(f"{name}({argument})"))

    def fail(self, task):
        self.report(task, status="TASK_FAILED", error={"type": "TASK_FAILURE", "message": "connection reset"})

    def report(self, task, **outcome):
        self.call(
            "ReportTask", task_run_id=task["task_run_id"], attempt_number=task.get("attempt_number", 0), **outcome
        )
