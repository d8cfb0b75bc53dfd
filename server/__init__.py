"""A node's process: its listeners, authentication, telemetry and child processes, and the commands that need them."""
