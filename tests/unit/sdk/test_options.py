"""Options that are declared as a TypedDict behave like keyword-only parameters."""

import inspect

import pytest

from konik.sdk import Client, SyncClient, Task, task, workflow
from konik.testing import Cluster

FUNCTIONS = [task, Task.options, workflow, Client.runs, SyncClient.runs, Cluster.runs]


@pytest.mark.parametrize("function", FUNCTIONS, ids=lambda each: each.__qualname__)
def test_an_unknown_option_is_refused_as_python_would(function):
    with pytest.raises(TypeError) as raised:
        function(jiter=0.5)
    assert str(raised.value) == f"{function.__qualname__}() got an unexpected keyword argument 'jiter'"


def test_the_signature_lists_each_option():
    parameters = inspect.signature(task(_ship).options).parameters
    assert (parameters["jitter"].kind, parameters["jitter"].default) == (inspect.Parameter.KEYWORD_ONLY, None)
    assert parameters["jitter"].annotation == float | None and "options" not in parameters


def _ship() -> None: ...
