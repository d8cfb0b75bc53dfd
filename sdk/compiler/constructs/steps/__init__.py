"""Konik's steps: tasks, waits, forms, branches, time limits and compensation."""
