"""The engine of WfSpecs without a module, which have LittleHorse's semantics.

Failure handlers and interrupts are threads, a thread halts while they run, and the WfRun holds all active threads.
Start reading at `advance.py`.
"""
