"""Removes and copies the fields of a Node that describe its source code."""

from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.fields import ANNOTATIONS


def clear_annotations(node: Node) -> None:
    for field in ANNOTATIONS:
        node.ClearField(field)


def copy_annotations(source: Node, target: Node) -> None:
    clear_annotations(target)
    target.MergeFrom(Node(**{field: getattr(source, field) for field in ANNOTATIONS}))
