"""Decides how a run switches from one version to another at the start of a round of a loop.

Only compiled code decides. A node computes the plan before the log, and `apply` uses only `carry.py` and `checks.py`.

`version/released/rounds/` runs most of these modules inside `apply`, for old entries. Their first line calls them
frozen. Before you change what such a module computes or costs, copy it into that package.

Each line below is a layer, which imports only the lines under it.

    periods.py                    steps that cross a wait in a child workflow, or between restarts
    comparison.py                 the verdict for each loop of the old version
    overrides.py                  what differs for a run in which an operator has set a variable
    paired_edits.py               edits in two places, of which a run would get only one
    formulas.py checks.py         what each statement computes; what replicas check in a plan
    transfer.py                   the renaming and the program that a switch applies to the heap
    variables.py                  which names are kept, computed or dropped
    meanings.py step_pairs.py     items, aliases and schedules; steps on both sides of the loop
    dropped_values.py             collected values that no step would get
    event_keys.py                 waits that get another key
    counterparts.py               the old name for each new one
    kept_values.py                whether the new code can read a kept value
    compensations.py steps.py     owed compensations; steps that a switch would repeat or skip
    matching.py                   the new loop for each old one
    permits.py                    the limits around a loop
    masks.py inference.py         the masks and types that a version does not record
    first_values.py               the statements that give a name its value before a loop
    loops.py                      the loops of one version
    objects.py                    which names share objects, and which statements change them
    graph.py                      the control flow between statements, and liveness
    code.py budget.py carry.py    programs as trees; the limit on work; the result
"""
