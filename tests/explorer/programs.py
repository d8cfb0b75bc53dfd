"""Turns a list of constructs into Python source, compiles it, and maps the steps of its runs back to the constructs."""

import linecache
import sys
import types
from contextlib import contextmanager, nullcontext
from copy import copy
from functools import cached_property
from itertools import count

from konik.sdk.workflow_function import with_children
from tests.explorer.constructs import (
    Child,
    Deadline,
    Group,
    OnInterrupt,
    Release,
    Repairable,
    Restart,
    Switchable,
    Undo,
    Until,
)

IMPORTS = """\
import asyncio
from datetime import UTC, datetime, timedelta
from konik.sdk import Event, Request, ask, first, interrupt, parallel, reminder, sleep, timeout, undo, wait_until
from konik.sdk import ChildNotStarted, InvalidChildId, reassign, restart, run_id, spawn, stage, started_by, workflow
from tests.explorer.library import announce, bystander, deferred, fresh, news
from tests.explorer.library import Approval, a, b, compensate, mark, own, queued, remind, reply, retried, work
from tests.explorer.library import QUEUE, pool, room, toll
from tests.explorer.library import limited, lock, mail, office, slot
"""

_numbers = count()


class Site:
    """One construct at its place in a program. Sites are numbered in the order of the source, from 1."""

    def __init__(self, construct, sites, parent=None, branch=0):
        self.construct, self.number = construct, len(sites) + 1
        sites[self.number] = self
        self.path = () if parent is None else ((parent, branch), *parent.path)
        """The enclosing sites, the innermost first, each with the index of the block that contains this one."""
        self.blocks = [
            [Site(each, sites, self, index) for each in block] for index, block in enumerate(construct.blocks)
        ]

    @property
    def call(self):
        """The source of the name of this site's call."""
        return f'scope + "/{self.number}"'

    @property
    def within(self):
        """This site and those in its blocks."""
        return [self, *(inner for block in self.blocks for each in block for inner in each.within)]

    @property
    def is_async(self):
        return any(each.construct.is_async for each in self.within)

    def is_a(self, kind):
        return isinstance(self.construct, kind)

    def inside(self, kind):
        """The enclosing sites of this class of constructs."""
        return [site for site, _ in self.path if site.is_a(kind)]

    @cached_property
    def cancellers(self):
        """The enclosing sites up to the nearest clean-up block. Only they may cancel this site's step."""
        for depth, (site, branch) in enumerate(self.path):
            if site.construct.has_cleanup and branch == 1:
                return [site for site, _ in self.path[:depth]]
        return [site for site, _ in self.path]

    @property
    def is_cleanup(self):
        return len(self.cancellers) < len(self.path)

    def __repr__(self):
        return f"{type(self.construct).__name__} {self.number}"


class Writer:
    """Collects the source. Each line is kept with the site whose step it starts."""

    def __init__(self, prefix, has_rounds, is_revised, is_corrected=False):
        self.lines, self._function, self._depth, self._prefix = [], [], 0, prefix
        self._has_rounds, self._is_revised = has_rounds, is_revised
        self._is_corrected = is_corrected

    def line(self, text, site=None):
        self._function.append(("    " * self._depth + text, site))

    def mark(self, site, word, value=None):
        self.line(f'mark({site.number}, scope, "{word}"{"" if value is None else f", {value}"})', site)

    def revision(self):
        """In the revised version, adds a step that is never taken. It renumbers the graph nodes after it."""
        if self._is_revised:
            self.line('unused = work("never") if key == "" else [key]')

    def correction(self, option):
        """Returns the source of a further option of `ask`, which only the corrected version has."""
        return f', {option}="Corrected"' if self._is_corrected else ""

    def declare(self, text):
        """Adds a line to the top of the module."""
        self.lines.insert(0, (text, None))

    @contextmanager
    def indented(self, header, site=None):
        self.line(header, site)
        self._depth += 1
        length = len(self._function)
        yield
        if len(self._function) == length:
            self.line("pass")
        self._depth -= 1

    def block(self, sites):
        rounds = []
        for site in sites:
            is_concurrent = any(not each.is_a(Child) for each in site.inside(Child | Group | OnInterrupt)[:1])
            if not self._has_rounds or is_concurrent or site.is_a(OnInterrupt | Repairable):
                site.construct.write(site, self)
            elif rounds and site.is_a(Undo):  # The laws promise more for an `undo` that directly follows its step.
                rounds[-1].append(site)
            else:
                rounds.append([site])
        if rounds:
            self._loop(f"round_{sites[0].number}", rounds)

    def _loop(self, name, rounds):
        """A single round has no condition, so that it can begin with a wait."""
        self.line(f"{name} = 0")
        with self.indented(f"while {name} < {len(rounds)}:"):
            for index, sites in enumerate(rounds):
                with self.indented(f"if {name} == {index}:") if len(rounds) > 1 else nullcontext():
                    for site in sites:
                        site.construct.write(site, self)
            self.line(f"{name} += 1")

    def workflow(self, name, sites, has_flag=False):
        outer, self._function, self._depth = (self._function, self._depth), [], 0
        options = [f'name="{self._prefix}{name.replace("_", "-")}"'] if self._prefix else []
        options += [f"deadline=timedelta(seconds={s.construct.limit_s(s)})" for s in sites if s.is_a(Deadline)]
        self.line("")
        self.line(f"@workflow({', '.join(options)})" if options else "@workflow")
        within = [inner for each in sites for inner in each.within]
        again = ", has_restarted: bool = False" if any(each.is_a(Restart) for each in within) else ""
        keyword = "async def" if any(each.is_async for each in sites) else "def"
        with self.indented(f"{keyword} {name}(scope: str, key: str{again}) -> None:"):
            if has_flag:
                self.line("is_released = False")
            for setup in dict.fromkeys(each.construct.setup for each in within):
                for line in setup:
                    self.line(line)
            if name != "flow":
                self.revision()
            self.block(sites)
            if has_flag:
                self.line("is_released = True")
        self.lines += self._function
        self._function, self._depth = outer


class Program:
    """A workflow with its children. `prefix` makes their names unique in a cluster that has other programs."""

    def __init__(self, constructs, prefix=""):
        self.sites = {}
        self.body = [Site(each, self.sites) for each in constructs]
        self.handlers = {site.construct.action: site for site in self.find(OnInterrupt)}
        self.revised = None
        """The other version of a `Repairable` program. It is registered first, so that runs start on this one."""
        self._prefix = prefix
        has_rounds = bool(self.find(Switchable))
        if self.find(Repairable):
            self.revised = copy(self)
            self.revised._write(Writer(prefix, has_rounds, is_revised=True))
        self._write(Writer(prefix, has_rounds, is_revised=False))

    def _write(self, writer):
        writer.workflow("flow", self.body, has_flag=bool(self.find(Until | Release)))
        self._lines = writer.lines
        self.source = "".join(f"{text}\n" for text, _ in self._lines)

    @cached_property
    def corrected(self):
        """The version in which each form has another title or other notes."""
        version = Program([site.construct for site in self.body], self._prefix)
        version._write(Writer(self._prefix, bool(self.find(Switchable)), is_revised=False, is_corrected=True))
        return version

    def find(self, kind):
        return [site for site in self.sites.values() if site.is_a(kind)]

    @cached_property
    def workflows(self):
        """The compiled workflows, children first. Raises WorkflowSyntaxError."""
        name, text = f"explored_{next(_numbers)}", IMPORTS + self.source
        linecache.cache[f"{name}.py"] = (len(text), None, text.splitlines(keepends=True), f"{name}.py")
        sys.modules[name] = module = types.ModuleType(name)
        try:
            exec(compile(text, f"{name}.py", "exec"), vars(module))
            return [each.compiled for each in with_children(module.flow)]
        finally:
            del sys.modules[name], linecache.cache[f"{name}.py"]

    @property
    def name(self):
        return self.workflows[-1].request.name

    @cached_property
    def tasks(self):
        return sorted({task.name for each in self.workflows for task in each.tasks})

    @cached_property
    def limits(self):
        return sorted({limit.name for each in self.workflows for limit in each.limits})

    def site_of(self, node_run):
        """Returns the site of a NodeRun, or None."""
        version = self.revised if self.revised and node_run.wf_spec_id.revision % 2 == 0 else self
        return version._site_of_node.get((node_run.wf_spec_id.name, node_run.node_name))

    @cached_property
    def _site_of_node(self):
        """Maps the names of a workflow and of one of its graph nodes to a site."""
        first_line = IMPORTS.count("\n") + 1
        return {
            (each.request.name, node): self._lines[int(place.rpartition(" ")[2]) - first_line][1]
            for each in self.workflows
            if each.request.name != "bystander"
            for node, place in each.places.items()
        }
