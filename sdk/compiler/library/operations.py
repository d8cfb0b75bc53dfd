"""The operations of the evaluator that only this package calls. The compiler replaces each call, so none has a body."""


def digest(algorithm: str, size: int, parts: list[bytes], /) -> bytes:
    raise NotImplementedError


def to_base(base: int, data: bytes, /) -> bytes:
    raise NotImplementedError


def from_base(base: int, text: bytes, skips_others: bool, /) -> bytes | None:
    raise NotImplementedError


def percent_encode(data: bytes, safe: bytes, /) -> str:
    raise NotImplementedError


ALL = (digest, to_base, from_base, percent_encode)
