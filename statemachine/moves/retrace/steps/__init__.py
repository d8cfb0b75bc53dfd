"""Compares the steps that code asks for with those that the run has taken. Start reading at `matching.py`."""
