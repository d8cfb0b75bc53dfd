"""Nothing imports this module. It only has to be installed.

pytest rewrites the top-level modules of a plugin's distribution. Finding none in a namespace package, it would take the
level below instead: it would rewrite a project's own `api` or `sdk`, and warn that `__main__` is already imported.
"""
