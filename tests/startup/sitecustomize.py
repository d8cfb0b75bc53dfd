"""Python imports this in each process that a test starts, because `conftest.py` puts its folder on PYTHONPATH."""

import gc

# At the default threshold, collections take much of the time of the imports, which is most of a short process's life.
gc.set_threshold(50_000)
