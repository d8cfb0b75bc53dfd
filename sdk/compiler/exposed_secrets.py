"""Warns of a secret that has become a constant of the compiled code, which every reader of the workflow can fetch."""

import ast
import json
import os
import re
import warnings
from typing import Final

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.sdk.compiler.constant_listing import ConstantRead, masked_literals, strings_in
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.translator import Definitions

_SECRET_NAME: Final = re.compile(r"(SECRET|TOKEN|PASSWORD|PASSWD|PASSPHRASE|CREDENTIALS?|_PASS|KEY)$", re.IGNORECASE)
_URL_WITH_PASSWORD: Final = re.compile(r"://[^/:@]*:[^/@]+@")
_LENGTH_MIN: Final = 6
"""A shorter string would be found in the code by chance."""


def warn_of_secrets(workflow: Source, read: list[ConstantRead], request: PutWfSpecRequest, used: Definitions) -> None:
    """A warning names the constant or the environment variable, never its value."""
    sources, compiled = [workflow, *used.sources], request.SerializeToString()

    def is_exposed(text: str) -> bool:
        forms = (text, json.dumps(text)[1:-1])
        return len(text) >= _LENGTH_MIN and any(each.encode(errors="replace") in compiled for each in forms)

    environment = {
        value: f"the environment variable {name}"
        for name, value in os.environ.copy().items()
        if (_SECRET_NAME.search(name) or _URL_WITH_PASSWORD.search(value)) and is_exposed(value)
    }
    masked, found = masked_literals(request, used), dict[str, tuple[str, int]]()
    for source, node, value in read:
        for text, is_masked in strings_in(value):
            if text in environment:
                found.setdefault(environment[text], (source.file, node.lineno))
            elif (is_masked or any(text in each for each in masked)) and is_exposed(text):
                found.setdefault(f"the masked constant {ast.unparse(node)}", (source.file, node.lineno))
    for text, subject in environment.items():
        # It was read through a property, or is part of a longer string. A word of the source is only a coincidence.
        if not any(text in ast.unparse(each.tree) for each in sources):
            found.setdefault(subject, (workflow.file, workflow.tree.lineno))
    for subject, (file, line) in found.items():
        message = f"{subject} is part of the compiled code, which every reader of the workflow can fetch"
        warnings.warn_explicit(f"{request.name}: {message}. Read a secret in a @task", UserWarning, file, line)
