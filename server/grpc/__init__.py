"""The gRPC server: unary calls, the workers' streams, reflection and the admin service."""
