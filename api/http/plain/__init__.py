"""The plain JSON routes, which translate to the same commands and queries as gRPC."""
