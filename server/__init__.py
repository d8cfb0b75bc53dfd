"""A node's process: its listeners, authentication, telemetry and child processes, and the commands that need them."""

import sys

# `-X lazy_imports=all` is for applications, and a node runs none. A late import could fail for lack of descriptors, or
# find the files of another release.
sys.set_lazy_imports("normal")
