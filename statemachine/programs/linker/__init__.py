"""Checks the JSON of a program and turns it into closures. Importing this package registers all kinds of nodes."""

from konik.api.packages import import_modules_of

import_modules_of(__name__)
