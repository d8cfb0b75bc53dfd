"""The digests in `Node.default_digests`, which the compiler stores and a migration compares."""

import json
from hashlib import blake2b

from konik.api.pb.values_pb2 import VariableValue


def argument_digest(task: str, index: int, value: VariableValue) -> int:
    """The SDK and the server lay out JSON differently, and write 1 or 1.0 for a float. Neither changes the digest."""
    content: object = value.SerializeToString(deterministic=True)
    match kind := value.WhichOneof("value") or "":
        case "int" | "double":
            content = _number(repr(getattr(value, kind)))
        case "json_obj" | "json_arr":
            content = json.loads(getattr(value, kind), parse_int=_number, parse_float=_number)
    digest = blake2b(ascii([task, index, content, value.tags]).encode(), digest_size=8)
    return int.from_bytes(digest.digest(), "big")


def _number(digits: str) -> tuple[str, str]:
    return "number", digits.removesuffix(".0")
