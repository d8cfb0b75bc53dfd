"""Writes the threads, variables and module of a translated workflow into the request that registers it."""

import ast
import decimal
from collections import defaultdict
from contextlib import suppress
from pathlib import PurePath

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import PRIVATE_VAR, Node, ThreadSpec, ThreadVarDef
from konik.api.programs import tree, walker
from konik.api.programs.serialization import dump
from konik.sdk.compiler import catalog, ir
from konik.sdk.compiler.checks.sent_values import needs_classes, needs_zones
from konik.sdk.compiler.codegen import decimals, final_marks, graph
from konik.sdk.compiler.source import parameter_at
from konik.sdk.compiler.translation import environment, secret_constants, zones
from konik.sdk.compiler.translation.module import unique
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import unwrapped
from konik.sdk.errors import TaskSignatureError, ValueConversionError
from konik.sdk.values import marked_fields, schema
from konik.sdk.values.codec.shape import TypeJson
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import Described
from konik.sdk.values.typedefs import type_definition

STATEMENT_CHARACTERS_MAX = 300
"""Each step of a statement repeats its source."""


class Assembler:
    def __init__(self, to: Translator) -> None:
        self.places: dict[str, str] = {}
        self.has_masks = False
        """Whether a program or the argument of a step is masked."""
        self.programs: dict[str, walker.Code] = {}
        """The code of each graph node, by the names of its thread and the node."""
        self.zones: set[str] = set()
        """The keys of the time zones whose rules the programs need."""
        self._to, self._inputs = to, to.inputs
        self._tree = to.context.calls[0].tree
        self._has_decimals = False
        self._used = defaultdict[ir.Thread, set[str]](set)

    def request(self, name: str) -> PutWfSpecRequest:
        threads = self._to.threads
        self._name_variables()
        request = PutWfSpecRequest(name=name, entrypoint_thread_name=threads[0].name)
        for thread in threads:
            self._write_nodes(thread, request.thread_specs[thread.name])
        for thread in threads:
            spec = request.thread_specs[thread.name]
            spec.variable_defs.extend(map(self._definition, thread.variables))
            hidden = (self._used[thread] | thread.forgotten) - {each.name for each in thread.variables}
            spec.temporaries.extend(sorted(hidden))
        request.thread_specs[threads[0].name].interrupt_defs.extend(self._to.interrupts)
        types = {each.name: self._to.describe(each.type, parameter_at(self._tree, each.name)) for each in self._inputs}
        module, context = self._to.module, decimal.getcontext()
        parts: dict[str, walker.Code] = {"classes": module.classes, "functions": module.functions, "variables": types}
        parts["inputs"] = list(types)
        request.module = self._json(parts, [])
        if self._has_decimals:
            if not context.capitals:
                problem = "the decimal context has capitals=0, but a workflow always writes exponents as `E`"
                raise self._to.refuse(self._tree, f"{problem}. Leave capitals at 1")
            if described := decimals.described(context):
                request.module = self._json(parts := parts | {"decimal": described}, [])
        return request

    def _name_variables(self) -> None:
        """A WfSpec declares each name once, so a name that two threads use gets a number in the later one."""
        taken = set[str]()
        for thread in self._to.threads:
            thread.variables = [each for each in thread.variables if each.name != "_" or each in self._inputs]
            for variable in thread.variables:
                variable.name = unique(variable.name, taken)
                taken.add(variable.name)

    def _definition(self, variable: ir.Variable) -> ThreadVarDef:
        declared = ThreadVarDef(access_level=PRIVATE_VAR)
        definition, parameter = declared.var_def, self._inputs.get(variable)
        definition.name = variable.name
        if parameter is None:
            with suppress(TaskSignatureError):  # the type of a local is only a hint for readers
                if schema.round_trip_problem(hint := unwrapped(variable.type) or dict) is None:
                    definition.type_def.primitive_type = type_definition(hint).primitive_type
        else:
            declared.required = parameter.default is parameter.empty
            try:
                definition.type_def.CopyFrom(type_definition(variable.type))
                if not declared.required:
                    definition.default_value.CopyFrom(self._to.module.message(parameter.default, variable.type))
                    self._refuse_secret_default(variable, parameter.default)
            except (TaskSignatureError, ValueConversionError) as error:
                raise self._to.refuse(
                    parameter_at(self._tree, variable.name), f"{variable.name!r} cannot be an input: {error}"
                ) from None
        definition.type_def.masked = self._to.masking.is_masked(variable)
        if parameter is not None and definition.type_def.masked and self._to.masking.is_only_declared(variable):
            declared.readable.extend(marked_fields.readable_paths(variable.type))
        return declared

    def _refuse_secret_default(self, variable: ir.Variable, default: object) -> None:
        """A default is stored whole, as every input is. A literal in the signature is a placeholder."""
        if environment.is_settings(default):
            problem = f"the default of {variable.name!r} would be stored with the workflow, with all its settings"
            advice = "Remove the parameter, and read the module's object in the body"
            raise self._to.refuse(parameter_at(self._tree, variable.name), f"{problem}. {advice}")
        written = (*self._tree.args.defaults, *self._tree.args.kw_defaults)
        is_literal = any(isinstance(each, ast.Constant) and each.value == default for each in written)
        if not is_literal and secret_constants.holds_secret(default, variable.type):
            problem = f"{variable.name!r} is masked, but its default would be stored with the workflow"
            raise self._to.refuse(parameter_at(self._tree, variable.name), f"{problem}. {secret_constants.ADVICE}")

    def _write_nodes(self, thread: ir.Thread, spec: ThreadSpec) -> None:
        is_masked = self._to.masking.is_masked
        if thread.deadline is not None:
            spec.deadline.program = self._json(tree.EncodeWithZones(thread.deadline, "datetime"), [])
        if thread.awaited is not None:
            spec.awaited.program = self._json(tree.Encode(thread.awaited, "bool"), [])
        for name, each in graph.nodes_of(thread).items():
            node, places = each.node, [each.place] if each.place else []
            self.programs[f"{thread.name}/{name}"] = each.program or [argument.code for argument in each.arguments]
            is_task_code = thread.awaited is not None and each.program is not None  # Only a step defers its failure.
            for edge, catch in zip(node.failure_edges, each.catches, strict=True):
                edge.only_if = catch.only_if.name if catch.only_if and not is_task_code else ""
            for argument in each.arguments:
                if argument.refusal_if_masked is not None and is_masked(argument.code):
                    raise argument.refusal_if_masked
                argument.field.program = self._json(self._encoding(node, argument), places)
                argument.field.masked = argument.is_maskable and is_masked(argument.code)
            if each.shielded_if is not None:
                node.shielded_if.program = self._json(tree.Encode(each.shielded_if, "bool"), places)
            if each.program is not None:
                node.nop.program, node.nop.masked = self._json(each.program, places), is_masked(each.program)
                node.nop.source = "\n".join(dict.fromkeys(filter(None, (place.text for place in places))))
            elif each.place is not None and (not node.HasField("exit") or node.exit.HasField("restart")):
                self.places[name] = f'File "{each.place.file}", line {each.place.line}'
                node.source = each.place.text[:STATEMENT_CHARACTERS_MAX]
            self.has_masks |= node.nop.masked or any(argument.field.masked for argument in each.arguments)
            node.places.extend(f"{PurePath(place.file).name}:{place.line}" for place in places)
            spec.nodes[name].CopyFrom(node)

    def _encoding(self, node: Node, argument: ir.Argument) -> tree.Encode:
        if needs_zones(node, argument, self._to) and self._has_part(argument.type, "datetime"):
            return tree.EncodeWithZones(argument.code, argument.type)
        if (marking := final_marks.encoding(node, argument, self._to)) is not None:
            return marking(argument.code, argument.type)
        is_loose = not needs_classes(node, argument, self._to) and self._has_part(argument.type, "any")
        return (tree.EncodeLoosely if is_loose else tree.Encode)(argument.code, argument.type)

    def _has_part(self, described: TypeJson, scalar: str) -> bool:
        types = ModuleTypes(self._to.module.classes)
        return scalar in Described.within(types.parse(described), types.classes).nodes()

    def _json(self, code: walker.Code, places: list[ir.Place]) -> str:
        """A program names places by their index in `places`, so that its text does not change when lines move."""

        def lowered(part: tree.Node) -> tree.Node | tree.Literal:
            if isinstance(part, ir.Variable):
                if part.thread is None:
                    return tree.Local(part.name)
                self._used[part.thread].add(part.name)
                return tree.Var(part.name)
            if isinstance(part, ir.Place) and not isinstance(part, ir.Probe):
                places.append(part)
                return tree.SetPlace(len(places) - 1)
            return ir.lowered(part)

        text = dump(code, lowered)
        if len(text) > catalog.LENGTH_MAX:
            message = (
                f"this workflow's code and constants exceed {catalog.LENGTH_MAX:,} characters. Load the data in a @task"
            )
            raise self._to.refuse(self._tree, message)
        self._has_decimals |= decimals.has_decimals(code)
        self.zones.update(zones.keys_in(code))
        return text
