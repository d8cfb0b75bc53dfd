"""The threads of a run: how they start and end, what wakes them, and in which order they move."""
