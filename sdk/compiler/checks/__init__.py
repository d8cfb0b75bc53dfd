"""Finds the code for which a run would not give Python's result, and refuses, guards or warns of it."""
