"""Whether a reader lets pydantic validate the models in a document again.

A model's validators are written for its sender's JSON. Given the fields that they have made, they may change them again
or refuse them. A *final* model is therefore put together from its fields, as `pickle` would do it.
"""

from contextvars import ContextVar
from enum import Enum, auto
from typing import Final


class Trust(Enum):
    MARKED = auto()
    """A model is final if it has the key `$final`."""
    ALL = auto()
    """Every model that has validators is final, because the value has passed them."""
    NONE = auto()
    """The reader wants the class's verdict. A final model keeps its fields, but its validators can refuse it."""


TRUST: Final = ContextVar("trust", default=Trust.MARKED)

VALIDATES_DATA: Final = ContextVar("validates_data", default=False)
"""Whether a writer validates other data, such as a dict, in the place of a model. No step checks a task's result."""

MARKS_MODELS: Final = ContextVar("marks_models", default=True)
"""False inside a tag, where the cluster could not see the key `$final`."""
