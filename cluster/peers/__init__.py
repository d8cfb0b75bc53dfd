"""Communication between nodes: connections, peer admission, the encoding of frames, and bootstrap."""
