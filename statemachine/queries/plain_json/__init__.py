"""Converts between values and the plain JSON that their schemas describe. Only queries use it, so it has no version."""
