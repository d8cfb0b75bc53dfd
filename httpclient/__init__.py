"""What the outgoing HTTP requests of the SDK and of a node share. They all use httpx2."""
