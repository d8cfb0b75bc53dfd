"""The wire format of Python values.

An annotation is compiled into a tree of shapes (`shape.py`). The tree writes and reads values, finds the types that
would not arrive unchanged, and describes itself to the cluster. `statemachine/programs/codec/` implements the same
format from that description, so a change here needs the same change there. docs/reference/values.md specifies it.

Errors name types and fields but never a value, because a value may be masked and workers report their errors.
"""
