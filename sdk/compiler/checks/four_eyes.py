"""Refuses a call of a child workflow whose `distinct` key can cover only one form.

A key holds within one run, so such a key excludes nobody. Its author has meant it to span the parent's forms.
"""

from konik.api.programs import walker
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.translation.children import descendants
from konik.sdk.compiler.translation.translator import Translator

_SEVERAL = 2
"""Stands for any number of repetitions."""


def check(to: Translator) -> None:
    for step in walker.find([thread.body for thread in to.threads], ir.Step):
        start = step.node.run_child_wf
        child = to.definitions.children.get(start.wf_spec_name)
        if child is None or start.detached:
            continue
        traits = next(descendants([child]), None)
        if traits is not None and traits.has_lone_key:
            raise step.refuse(
                f"{child.name} has a distinct= key that covers only one form. A key holds within one run, and each "
                f"call of {child.name} is a run of its own, so one person could answer all of its forms. Pass the "
                f"earlier signers to it for exclude=, or make {child.name} a plain function by removing @workflow"
            )


def has_lone_key(to: Translator) -> bool:
    """Whether the workflow has a `distinct` key under which a run certainly asks no second form."""
    keys = to.definitions.distinct_keys
    for key in set(keys.values()):
        steps = {step for step, other in keys.items() if other == key or None in (key, other)}
        repeated = [thread.body for thread in to.threads if thread.is_handler or thread.is_asyncio]
        if _most_visits(to.threads[0].body, steps, to) + _SEVERAL * _most_visits(repeated, steps, to) == 1:
            return True
    return False


def _most_visits(code: walker.Code, steps: set[str], to: Translator) -> int:
    """Returns how often the code can take one of these steps. Only the results 0 and 1 are exact."""
    match code:
        case ir.Step():
            visits = int(code.name in steps)
            for branch in effects.branches_of(code, to.threads):
                rounds = _SEVERAL if branch in branch.rivals else 1
                visits += rounds * _most_visits(branch.body, steps, to)
            return visits
        case ir.If():
            return max(_most_visits(code.then, steps, to), _most_visits(code.otherwise, steps, to))
        case _:
            rounds = _SEVERAL if isinstance(code, ir.For | ir.While) else 1
            return rounds * sum(_most_visits(part, steps, to) for part in walker.children(code))
