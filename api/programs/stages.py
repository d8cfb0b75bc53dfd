"""`stage`: a run's status in plain words. Programs write it as a log line, so it is no step and changes no value."""

from typing import Final

LEVEL: Final = 99_999
PATH: Final = "%stage"
"""Its path in the index of inputs, and in a filter on them."""
