"""RegisterTaskWorker, which returns the addresses that a worker should poll, on the listener that it called."""

from typing import Final

from konik.api.grpc.unary import Unary
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerResponse
from konik.api.responses import RpcContext
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code

METHOD: Final = "RegisterTaskWorker"


class Registration(Unary):
    """Rewrites the addresses for a listener other than the one that the member list names."""

    async def _run(self, request: bytes, context: RpcContext) -> Result:
        result = await super()._run(request, context)
        if result.code is not Code.OK:
            return result
        own = self._listener.address
        assert own is not None, "the members' addresses are those of this listener"
        response = RegisterTaskWorkerResponse.FromString(result.body)
        if own.is_loopback:
            del response.your_hosts[:]
            response.your_hosts.add(host=own.written_host)
        for host in response.your_hosts:
            host.port = own.port
        return result._replace(body=response.SerializeToString())
