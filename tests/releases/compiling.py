"""Compiles programs. As a script, it runs under a release, and writes the `output` of each program that it accepts."""

import json
import pickle
import sys
import warnings
from contextlib import suppress
from pathlib import Path


def output(compiled):
    """The bytes of a request, without its source text and the later additions that no fingerprint covers."""
    request = type(compiled.request).FromString(compiled.request.SerializeToString())
    module = json.loads(request.module)
    module["functions"].pop("%language", None)
    request.module = json.dumps({key: part for key, part in module.items() if key not in ("notes", "factory_syntax")})
    request.ClearField("sources")
    for node in (node for thread in request.thread_specs.values() for node in thread.nodes.values()):
        del getattr(node, "default_digests", [])[:]  # Release 0.4.0 lacks the field.
    return request.SerializeToString(deterministic=True)


if __name__ == "__main__":
    sys.path.append(str(Path(__file__).parents[2]))
    from tests.releases.registering import workflow_of

    warnings.simplefilter("ignore")
    outputs = {}
    for name, text in pickle.load(sys.stdin.buffer).items():
        with suppress(Exception):  # It uses a later feature, or shows a refusal.
            outputs[name] = output(workflow_of(text).compiled)
    pickle.dump(outputs, sys.stdout.buffer)
