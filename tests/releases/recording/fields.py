"""Prints, as JSON, the field names of each message of the `konik` that runs it."""

import json
import pkgutil
from importlib import import_module

import konik.api.pb


def fields(messages):
    for message in messages:
        yield message.full_name, list(message.fields_by_name)
        yield from fields(message.nested_types)


modules = [module.name for module in pkgutil.iter_modules(konik.api.pb.__path__)]
files = [import_module(f"konik.api.pb.{module}").DESCRIPTOR for module in modules]
print(json.dumps(dict(fields(message for file in files for message in file.message_types_by_name.values()))))
