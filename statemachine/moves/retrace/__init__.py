"""Retracing: runs a version's programs over the stored steps of a run, in a scratch heap, without calling a task.

`tracing/` does that for one version, and `steps/` and `failures/` compare what it finds with the run.
`installation.py` makes a trace the run's state. `migration/`, `rewinds.py`, `assignments.py` and `inspection.py` are
its uses.

How a migration treats edits of inputs, masks and random values:

* A parameter has another default. It gets that default unless it has passed the input.
* A parameter is renamed, and nothing else. A passed input follows.
* A parameter, a field, an enum member or an argument of `restart` could be misread. It needs the `value:` consent that
  the report names.
* A masked value would reach an unmasked place, or a field or variable loses its mask. It stays, with any consent.
  Restore `Var(masked=True)` to move it.
* The code calls `uuid4()` or `random` at other places. It draws like a run that began on the new code. After a consent
  or a rewind, the draws from the first changed one on get new values, so that none is used twice.
"""
