"""The closed set of built-in functions, methods and attributes. Importing this package fills the tables."""

from konik.api.packages import import_modules_of

import_modules_of(__name__)
