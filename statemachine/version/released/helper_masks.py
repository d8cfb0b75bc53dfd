"""Protects the masks inside helper functions in code before language version 4, which has no table of its masks."""

import json
import re
from typing import Final

from konik.statemachine.plan.programs import Programs
from konik.statemachine.version.released.untyped.lists import names_in

_HELPER: Final = re.compile(r'\["var","%[^"]*\.|\["function","[^%]')
"""A helper's variable, or a call. The functions that start with `%` are the compiler's own, and have no masks."""
_COMPUTED: Final = re.compile(r'\["(var|function)",')


def may_show_helper(old: Programs, new: Programs) -> bool:
    """Returns whether `new` may show a helper's masked variable or result."""
    masked_code, is_masked = old.flows.masked_code.values(), old.flows.is_masked
    if not any(map(_HELPER.search, masked_code)) or not (added := [text for _, text in _shown(new) - _shown(old)]):
        return False
    if sorted(masked_code) != sorted(new.flows.masked_code.values()):
        return True
    # The masked code is the same, so its values reach only temporaries and the variables that were masked.
    # A function or a method could compute one of them again.
    public = {name for name in (*is_masked, *new.module.definitions.inputs) if not is_masked.get(name)}
    has_methods = any(it.get("methods") or it.get("properties") for it in new.document.get("classes", {}).values())
    return has_methods or any(map(_HELPER.search, added)) or not public.issuperset(names_in(map(json.loads, added)))


def _shown(programs: Programs) -> set[tuple[str, str]]:
    unmasked = programs.flows.unmasked_code
    return {(reader, re.sub(r"%\d+", "%", text)) for reader, text in unmasked if _COMPUTED.search(text)}
