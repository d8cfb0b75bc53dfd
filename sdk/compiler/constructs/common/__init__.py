"""Names, arguments and helper functions, which all other constructs use."""
