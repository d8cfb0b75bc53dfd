"""Checks the JSON of a program and turns it into closures. Importing this package registers all kinds of nodes."""

from konik.statemachine.programs.linker import calls, comprehensions, dynamic_calls, expressions, statements  # noqa: F401
