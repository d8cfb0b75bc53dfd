"""Which partition holds a home and serves a request: slots, the routing table, and the routes of RPCs."""
