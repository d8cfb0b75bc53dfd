"""The messages between a run and a key of a limit."""

from typing import Final

from konik.api.pb.internal_pb2 import PermitGrant, PermitUpdate
from konik.api.pb.permits_pb2 import Permit
from konik.statemachine.messages import MessageKind

ACQUIRE: Final = MessageKind("AcquirePermit", Permit)
GRANT: Final = MessageKind("GrantPermit", PermitGrant)
UPDATE: Final = MessageKind("UpdatePermit", PermitUpdate)
RECLAIM: Final = MessageKind("ReclaimPermit", PermitGrant)
