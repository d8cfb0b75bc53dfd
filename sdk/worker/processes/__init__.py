"""Runs plain task functions in child processes, each of which has one attempt at a time.

The worker has started gRPC and must not fork. It starts a template process, which forks the children. With `preload`
the template imports the application, and otherwise each child does. `pool`, `handles` and `relay` run in the worker,
`template` in the template, and `child` and `proxies` in a child.
"""
