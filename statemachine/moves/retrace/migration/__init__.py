"""Judges another version for a run, and moves the run to it. Start reading at `moves.py`."""
