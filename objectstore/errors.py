"""The SDK's exceptions that this package raises too. Programs import them from `konik.sdk.errors`.

Each names that module as its own, because runs and deployed code record an exception by its module and name.
"""

_PUBLIC_MODULE = "konik.sdk.errors"


class KonikError(Exception):
    """The base class of the SDK's exceptions."""

    __module__ = _PUBLIC_MODULE


class SettingError(KonikError, ValueError):
    """A setting or an environment variable is invalid, or conflicts with another one."""

    __module__ = _PUBLIC_MODULE


class ValueConversionError(KonikError):
    """A Python value cannot be converted to a VariableValue, or a VariableValue to the requested type."""

    __module__ = _PUBLIC_MODULE


class ValueAccessError(KonikError):
    """A `Stored` or `Sealed` value cannot be read or written.

    Its key or its object is missing, it was changed, or the object store has failed. A task that meets it is retried.
    """

    __module__ = _PUBLIC_MODULE
