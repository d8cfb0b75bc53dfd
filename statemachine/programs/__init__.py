"""The deterministic, metered evaluator of step-free Python.

A program arrives as JSON. It is linked once, into closures, and a session runs them against the heap of one run. Each
line below is a layer, which imports only the lines under it.

    probe.py                      a session that also looks at the heap from outside
    session.py class_changes.py   runs programs; decides whether a migration can keep a heap
    module.py variable_types.py   links the module of a WfSpec; the type of a value that an operator assigns
    linker/                       turns statements and expressions into closures
    library/                      the built-in functions, methods and attributes of each language version
    failures.py                   exceptions to and from the engine's failures
    operations/                   what Python's syntax does with values: operators, subscripts, `str` and formatting
    runtime.py                    the state of running code, through which an operation calls a program's function
    storage/                      the heap: values as stored cells
    codec/                        values to and from VariableValues, and the shapes of those that stay text
    values/ strings/              the values themselves; string handling that is the same on every Python version
    documents.py                  checks the JSON that programs arrive in
    meter.py language.py          fuel and limits; the language version
    errors.py                     exceptions inside programs
    objects.py host.py            identity and references; what a session needs from the engine

Code below `runtime.py` knows its session only as a `Meter`.
"""
