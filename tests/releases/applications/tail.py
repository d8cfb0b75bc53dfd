"""`suppliers` once more, started after the node's last checkpoint. Today's code must apply all of its log entries."""

from tests.releases.applications.suppliers import finish, start

__all__ = ["finish", "start"]
