"""Judges another version for a run, and moves the run to it. Start reading at `moves.py`.

* An unfinished reminder or a failed compensation stays the same call, and has the new options from its next attempt.
* A held failure keeps its start, and gets the new period and deadlines. If those have passed, the hold ends at once.
* Code that fixes the run's error runs at the move. It needs `timing:VARIABLE` if it shares a changing variable with a
  handler or branch that has run since the failure.
* A step that was cancelled when the run failed starts again, as in a rescue. One with a timer needs `timing:`, and a
  form needs `again:`.
* A pending rewind ends in the new code. The run stays if it needs a consent, if its compensations or the arguments of
  an open step change, or if its history is long.
* Another `pauses` of a handler is no difference if that has always finished without a step, or the body only waited.

If past calls have only changed places and the code reads their results, the run stays. If the new code has yet to make
one of them, as in a reversed loop, the run needs `again:`.
"""
