"""The plain JSON routes, which translate to the same commands and queries as gRPC.

In a value, null is an empty list or dict where the type does not allow None. An integer is an exact number, also
written as `2.0`, and only one inside a Python record or collection can have more than 64 bits. A datetime in a result
has its offset, but not its zone's name. NaN and the infinities keep their escapes.

A record accepts an unknown key, unless its class forbids that, or it is a missing field's name in another letter case
or without its underscores. The key is not removed: a run that returns the record unchanged passes it on.
"""
