"""Compiles a Python function into a WfSpec: step nodes, and programs for the code between them.

1. `translator` walks the function's syntax tree, and `constructs` turns each statement and expression into `ir`.
   `module` collects the classes and helper functions that the code uses.
2. `identity` finds the objects of the module that a run must keep as one object.
3. `masking` finds the variables that can hold masked data.
4. `graph` cuts the IR at its steps, and generates nodes, edges and programs.

A run gives Python's result, or the function is refused with its line. The graph depends on the code alone: a comment or
a moved line makes no new version of a workflow.
"""
