"""Follows the events of a batch from name to name, to find the steps that get them. See `cut_batches.py`.

Code that only logs, counts or tests them, or picks a fixed few, does not pass them on. Neither does a failure edge.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.api.programs import tree
from konik.api.programs.serialization import parse_block
from konik.api.programs.walker import Code, children
from konik.statemachine.plan.batch_reads import Names
from konik.statemachine.plan.dataflow import branches_of
from konik.statemachine.plan.node_code import CodeSearch, arguments_of, ends_finally

_VISITS_MAX: Final = 2_000
"""The search is not metered, so this bounds its time."""


class BatchUses:
    search = CodeSearch()

    def receivers(
        self, spec: WfSpec, thread: str, start: str, names: Iterable[str], *, in_finally: bool
    ) -> Iterator[Node]:
        """Yields the steps from `start` on that get the events in `names`. A failure ends with its `finally`."""
        pending, seen = [(thread, start, frozenset(names))], set[object]()
        while pending and len(seen) < _VISITS_MAX:
            thread, name, carriers = visit = pending.pop()
            if not carriers or visit in seen:
                continue
            seen.add(visit)
            node = spec.thread_specs[thread].nodes[name]
            exits = list[tuple[int, Names]]()
            if node.nop.program:
                carriers = self._after(parse_block(node.nop.program), carriers, exits, in_finally)
            elif self._carries(arguments_of(node), carriers):
                yield node
            exits.append((0, carriers))
            for number, edge in enumerate(node.outgoing_edges):
                pending += ((thread, edge.sink_node_name, each) for taken, each in exits if taken == number)
            for branch in branches_of(node):
                nodes = spec.thread_specs[branch].nodes
                pending += ((branch, each, carriers) for each in sorted(nodes) if nodes[each].HasField("entrypoint"))

    def _after(self, block: tree.Block, carriers: Names, exits: list[tuple[int, Names]], in_finally: bool) -> Names:
        """Returns the names that have the events after the statements. `exits` gets those at each exit."""
        for statement in block:
            match statement:
                case tree.Exit(edge):
                    exits.append((edge, carriers))
                    return frozenset()
                case tree.RaiseError():
                    return frozenset()
                case _ if in_finally and ends_finally(statement):
                    return frozenset()
                case tree.If(_, then, otherwise):
                    carriers = self._after(then, carriers, exits, in_finally) | self._after(
                        otherwise, carriers, exits, in_finally
                    )
                case tree.Advance(target, iterator, exhausted):
                    carriers = self._after(exhausted, carriers, exits, in_finally) | self._assigned(
                        target, iterator, carriers
                    )
                case tree.For(target, items, body):
                    carriers |= self._after(body, self._assigned(target, items, carriers), exits, in_finally)
                case tree.While(_, body) | tree.Try(body):
                    carriers |= self._after(body, carriers, exits, in_finally)
                case tree.Assign(target, value):
                    carriers = self._assigned(target, value, carriers)
                case tree.Do(tree.MethodCall(tree.Var(name), "clear")):
                    carriers -= {name}
                case tree.Do(tree.MethodCall(receiver, _, arguments, keywords)):
                    carriers |= self._assigned(receiver, [arguments, keywords], carriers)
        return carriers

    def _assigned(self, target: Code, value: Code, carriers: Names) -> Names:
        match target:
            case _ if self._carries(value, carriers):
                return carriers.union(self.search.names_in(target))
            case tree.Var(name):
                return carriers - {name}
        return carriers

    def _carries(self, code: Code, carriers: Names) -> bool:
        match code:
            case tree.Var(name):
                return name in carriers
            case (
                tree.BuiltInCall("len" | "bool" | "any" | "all")
                | tree.Compare()
                | tree.IsInstance()
                | tree.UnaryOp("not")
            ):
                return False
            case tree.Item(_, int() | tree.SliceIndex(start=int()) | tree.SliceIndex(stop=int())):
                return False
            case tree.Choose(_, then, otherwise):
                return self._carries([then, otherwise], carriers)
        return any(self._carries(each, carriers) for each in children(code))
