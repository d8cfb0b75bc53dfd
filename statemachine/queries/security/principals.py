"""Reading principals. They are cluster-wide, so callers of every tenant see the same ones."""

from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.queries_pb2 import PrincipalIdList, SearchPrincipalRequest
from konik.api.pb.security_pb2 import ACL_PRINCIPAL, READ, Principal
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import created, everything, fill, within
from konik.statemachine.registry import query
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import PRINCIPALS, principal_key


@query("GetPrincipal", PrincipalId, (ACL_PRINCIPAL, READ), "id")
def get_principal(reader: Reader, request: PrincipalId) -> Principal:
    return get(reader, PRINCIPALS, principal_key(request.id), f"Could not find Principal {request.id}")


@query("SearchPrincipal", SearchPrincipalRequest, (ACL_PRINCIPAL, READ))
def search_principal(reader: Reader, request: SearchPrincipalRequest) -> PrincipalIdList:
    """Finds principals by admin status or by tenant, ordered by creation time, or all of them, ordered by id."""

    def pick(raw: bytes) -> bytes | None:
        principal = PRINCIPALS.parse(raw)
        return principal.id.SerializeToString() if within(principal.created_at, request) else None

    match request.WhichOneof("principal_criteria"):
        case "is_admin":
            wanted = created(indexes.principals(request.is_admin), request)
        case "tenant_id":
            wanted = created(indexes.principals_of_tenant(request.tenant_id), request)
        case _:
            return fill(reader, request, PrincipalIdList(), everything(keys.PRINCIPAL), pick=pick)
    return fill(reader, request, PrincipalIdList(), wanted)
