"""Reads what people type and save, and escapes it for display. It imports neither the server nor the SDK."""
