"""The fields of a Node that describe its source code. They do not affect what it does, so comparisons ignore them."""

from typing import Final

from konik.api.pb.wf_spec_pb2 import Node

ANNOTATIONS: Final = ("places", "source", "defaults", "action_defaults", "default_digests")


def clear_annotations(node: Node) -> None:
    for field in ANNOTATIONS:
        node.ClearField(field)


def copy_annotations(source: Node, target: Node) -> None:
    clear_annotations(target)
    target.MergeFrom(Node(**{field: getattr(source, field) for field in ANNOTATIONS}))
