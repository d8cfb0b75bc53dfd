"""How Python values and annotations map to the cluster's values and types."""
