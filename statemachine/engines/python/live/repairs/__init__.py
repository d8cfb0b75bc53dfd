"""Finds stuck runs, and continues a thread at the step where it has failed or was repaired."""
