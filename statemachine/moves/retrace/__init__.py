"""Retracing: runs a version's programs over the stored steps of a run, in a scratch heap, without calling a task.

`tracing/` does that for one version, and `steps/` and `failures/` compare what it finds with the run.
`installation.py` makes a trace the run's state. `migration/`, `rewinds.py`, `assignments.py` and `inspection.py` are
its uses.
"""
