"""The HTTP server: the API as Connect, the console, and the health and metrics endpoints."""
