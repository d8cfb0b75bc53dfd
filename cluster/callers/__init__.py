"""Serves a replica's callers: commands through the log, reads from the local state, and tasks for workers."""
