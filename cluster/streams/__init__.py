"""The output that tasks stream to readers. It stays in the nodes' memory, and never enters the log."""
