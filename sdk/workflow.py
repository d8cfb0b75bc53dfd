"""Deprecated. The workflow builder is now `konik.sdk.builder`.

The name `konik.sdk.workflow` also belongs to the `@workflow` decorator. Importing a submodule binds it as an attribute
of its package, which would replace the decorator. So this module puts the decorator in its own place in `sys.modules`,
and gives it the builder's names.
"""

import sys

from konik.sdk import builder
from konik.sdk.builder import *  # noqa: F403
from konik.sdk.deprecation import warn_deprecated
from konik.sdk.workflow_function import workflow as _decorator

warn_deprecated("The module konik.sdk.workflow", "konik.sdk.builder")
vars(_decorator).update({name: getattr(builder, name) for name in (*builder.__all__, "__all__")}, __spec__=__spec__)
sys.modules[__name__] = _decorator  # type: ignore[assignment]
