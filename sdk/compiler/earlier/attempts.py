"""Up to release 0.5.0, a workflow got the later constructs only if it was refused without them.

The compiler works around some refusals, for example in a `__str__` that may never run, so the output depends on that.
"""

from collections.abc import Callable
from contextlib import suppress

from konik.sdk.compiler.target import Feature, Target
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.errors import WorkflowError

LAST_RELEASE = 5
"""A workflow that only such an attempt accepts, such as one that never awaits its list of calls, keeps that output."""


def with_fewest_features(translate: Callable[[Target], Translator], target: Target) -> Translator:
    for fewer in (target.without(Feature.EXTENSIONS, Feature.AWAITABLES), target.without(Feature.AWAITABLES)):
        with suppress(WorkflowError):
            return translate(fewer)
    return translate(target)
