"""Exporters: client processes that copy a subscription of the change feed to another system."""
