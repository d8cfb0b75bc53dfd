"""A node's logs and metrics, and their export with OTLP."""
