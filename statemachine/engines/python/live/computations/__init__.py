"""Runs long computations in slices: their sessions, their queue, and what a replica keeps between two slices."""
