"""The upper parts of one replica: the routing of its events, its interface for callers, and its metrics."""
