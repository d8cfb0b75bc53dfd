"""The workflow language: `@task`, the functions that a workflow calls, and how both run locally."""

from konik.sdk.deprecation import forwarded_to

__getattr__ = forwarded_to(f"{__name__}.primitives")
