"""Runs one version's programs over a history. Start reading at `tracer.py`."""
