"""Shifts the wall clock of every Python process that has this directory on its path, such as a node's children."""

import os
import time

_offset, _real = float(os.environ["CLOCK_OFFSET_S"]), time.time
time.time = lambda: _real() + _offset
