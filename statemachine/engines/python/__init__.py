"""The runtime of WfSpecs that have a module, which gives them Python's semantics.

It shares the stored objects, the task queue and most node types with `runs/`, but has its own control
flow: failure edges instead of handler threads, structured cancellation, and threads that are stored one by one.

`kernel/` has the rules of the code. `live/` applies them to a run's present, and `moves/retrace/` to its history.
Start reading at `scheduler.py`.
"""
