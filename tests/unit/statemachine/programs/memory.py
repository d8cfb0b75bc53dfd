"""A run whose heap is a dict."""

import json

from konik.statemachine import version
from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.session import ProgramFailed, Session

NOW_MS = 1_767_225_600_123


class MemoryHost:
    def __init__(self):
        self.cells = {}
        self.variables = {}
        self.shared = set()
        """The names that thread 0 owns."""
        self.step_output = None
        self.failure = None
        self.secret = b"secret"
        self.bytes_read = self.bytes_written = 0

    def get(self, key):
        value = self.cells.get(key)
        self.bytes_read += len(key) + len(value or b"")
        return value

    def put(self, key, value):
        self.bytes_written += len(key) + len(value)
        self.cells[key] = value

    def delete(self, key):
        self.bytes_written += len(key)
        del self.cells[key]

    def owner(self, thread, name):
        return 0 if name in self.shared else thread

    def variable(self, thread, name):
        return self.variables.get(name)

    def output(self, thread):
        return self.step_output

    def task_guid(self, thread):
        return ""

    def is_result(self, thread):
        return True

    def doubt(self, thread):
        return 0

    def caught(self, thread):
        return self.failure

    def index(self, thread):
        return thread - 1

    def note_progress(self, fuel):
        pass

    def now_ms(self):
        return NOW_MS

    def is_default(self, name, value):
        return False

    def started_by(self):
        return "anonymous"

    def form(self):
        return None

    def run_id(self):
        return "run-1"

    def active_version(self):
        return version.KNOWN

    def seed(self, draw):
        return self.secret


class Run:
    def __init__(self, module=None):
        self.module = module or link_module("{}")
        self.host = MemoryHost()
        self.budget = FUEL_MAX
        """The fuel of each session. An endless program would take seconds to use all that its language allows."""
        self.fuel = 0
        """What the last session used."""

    def session(self, *programs, thread=0, places=()):
        """Runs programs in one session and commits. Returns the last edge, or the failure."""
        session = Session(self.module, self.host)
        session.meter.refill(self.budget)
        try:
            for program in programs:
                linked = self.module.statements(json.dumps(program)) if isinstance(program, list) else program
                outcome = session.run(linked, thread, places)
        except ProgramFailed as failed:
            outcome = failed.failure
        self.changes, self.logs = session.commit(), session.logs
        self.fuel = session.meter.used
        return outcome
