"""Decides how a run switches from one version to another at the start of a round of a loop.

It reads only the stored graphs and programs. Its results are behaviour of the state machine, and retracing asks for
them again, so a change of a released rule needs a version.

Each line below is a layer, which imports only the lines under it.

    periods.py                    steps that cross a wait in a child workflow, or between restarts
    comparison.py                 the verdict for each loop of the old version
    transfer.py                   the renaming and the program that a switch applies to the heap
    variables.py                  which names are kept, computed or dropped
    counterparts.py               the old name for each new one
    leftovers.py                  edits that do not reach what the old code has left in a run
    meanings.py step_pairs.py     edits in two places, of which a run would get only one
    event_keys.py                 waits that get another key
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
