"""The worker, which takes task attempts from the cluster, runs them and reports their results."""
