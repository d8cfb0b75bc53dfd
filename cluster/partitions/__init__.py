"""A partition as other code calls it, its files and ports on a node, the placement of its replicas, and splits."""
