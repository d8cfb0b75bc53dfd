"""`python -m konik` runs the command line. `konik` stays a namespace package, so this folder has no `__init__.py`."""

from konik.sdk.cli.launcher import main

main()
