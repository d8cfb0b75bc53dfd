"""Retracing: runs a version's programs over the stored steps of a run, in a scratch heap, without calling a task."""
