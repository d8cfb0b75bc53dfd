"""Runs asyncio code without waiting for its timers."""

import asyncio


class VirtualLoop(asyncio.BaseEventLoop):
    """An event loop without I/O, whose clock jumps to the next timer."""

    def __init__(self):
        super().__init__()
        self._selector, self._now_s = self, 0.0

    def time(self):
        return self._now_s

    def select(self, timeout):
        self._now_s += timeout
        return []

    def _write_to_self(self):
        """It never blocks, so nothing has to wake it."""

    def _process_events(self, events):
        pass
