"""Skips tests whose privileges this machine does not grant."""

import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack
from typing import TypeVar

import pytest

from tests.processes.small_disks import NotPermitted

REQUIRED = "KONIK_CHAOS_REQUIRED"
"""If this environment variable is set, such tests fail instead."""

Resource = TypeVar("Resource")


def permitted_or_skipped(make: Callable[[], AbstractContextManager[Resource]]) -> Iterator[Resource]:
    """Yields the resource for the duration of a fixture."""
    with ExitStack() as stack:
        try:
            resource = stack.enter_context(make())
        except NotPermitted as refusal:
            if REQUIRED in os.environ:
                pytest.fail(f"{REQUIRED} is set, but this machine does not permit it: {refusal}")
            pytest.skip(f"not permitted on this machine: {refusal}")
        yield resource
