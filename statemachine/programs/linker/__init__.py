"""Checks the JSON of a program and turns it into closures. Importing this package registers all kinds of nodes."""

from konik.statemachine.programs.linker import calls, comprehensions, expressions, statements  # noqa: F401
