"""The permission to read a run's streams, and the signed addresses that pass it on."""

import base64
from typing import Final

from google.protobuf.message import DecodeError

from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.streams_pb2 import GetStreamAddressRequest, ReadStreamRequest, StreamAddress, StreamGrant
from konik.statemachine.context import Reader
from konik.statemachine.meta import signatures
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.registry import METHODS, query, stream
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.security.identity import CallerIdentity
from konik.statemachine.security.narrowing import narrowed
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key

PATH: Final = "/streams/"

stream("ReadStream", ReadStreamRequest, (ACL_WORKFLOW, READ), "wf_run_id")


@query("GetStreamAddress", GetStreamAddressRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def get_stream_address(reader: Reader, request: GetStreamAddressRequest) -> StreamAddress:
    """Equal requests give equal addresses, so a node verifies one by asking for it again as its principal.

    That also checks the permission each time. The run's start is signed too, so a later run with the id stays closed.
    """
    if not request.name or not request.HasField("expires_at"):
        raise invalid("an address needs the name of one stream, and expires_at")
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, request.wf_run_id))
    if (secret := signatures.secret(reader.txn)) is None:
        raise failed_precondition("the address of a stream needs Konik 0.3.0 on every node; finish the upgrade")
    caller = narrowed(reader.txn, reader.tenant, reader.identity, METHODS["GetStreamAddress"], request)
    # The first group allows the call if any does. With more, a change of their ACLs would change the address.
    signer = CallerIdentity(caller.name, caller.groups and caller.groups[:1])
    grant = StreamGrant(tenant=reader.tenant, principal=signer.pack(), request=request)
    content = grant.SerializeToString(deterministic=True)
    started = wf_run.start_time.ToNanoseconds().to_bytes(16, "big", signed=True) + wf_run.incarnation.encode()
    signature = signatures.sign(secret, b"stream", content + started)
    return StreamAddress(path=PATH + base64.urlsafe_b64encode(signature + content).decode().rstrip("="))


def claimed_by(path: str) -> StreamGrant | None:
    """Returns what an address claims, or None if it is malformed. It is not verified."""
    try:
        return StreamGrant.FromString(base64.urlsafe_b64decode(path.removeprefix(PATH) + "==")[signatures.BYTES :])
    except ValueError, DecodeError:
        return None
