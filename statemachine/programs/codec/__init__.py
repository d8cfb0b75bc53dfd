"""Converts between VariableValues and the values of programs, by the types that the SDK describes.

The format is that of `sdk/values/codec/`, and docs/reference/values.md specifies it. Types come from tenants and are
validated when they are linked. All work on values is metered. Errors name types and fields but never a value, which may
be masked.
"""

from konik.statemachine.programs.codec.linker import Codec
from konik.statemachine.programs.codec.wire_type import WireType

__all__ = ["Codec", "WireType"]
