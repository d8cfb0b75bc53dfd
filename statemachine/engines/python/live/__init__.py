"""Live runs: starts, changes and ends their steps, and stores the history.

An ordinary step passes through `states.py`, `transitions.py`, `sessions/evaluation.py` and `steps/task.py`. Each line
below imports only the lines under it.

    states.py repairs/                  what a woken thread does next; rescues, and stuck runs
    transitions.py                      from one step to the next
    computations/                       long sessions, in slices
    paused_threads.py timeouts.py       what else can happen at a step
    steps/                              each type of step
    control/                            aborts, pauses, interrupts, held failures and permits
    history/                            finished steps, and their deletion
    sessions/                           the programs between steps
    scheduling/                         threads, and the order in which they move
"""
