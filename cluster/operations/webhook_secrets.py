"""Reads a webhook's secrets from the files `TENANT.NAME` and `TENANT.NAME.2`. No name has a dot."""

import re
from base64 import b64decode
from pathlib import Path
from typing import Final

from konik.api.inputs.documents import read_text
from konik.api.pb.webhooks_pb2 import WebhookDef

_FORMS: Final = {"standard": r"(whsec_)?[A-Za-z0-9+/]{8,}=*", "stripe": r"whsec_[!-~]+", "github": r".+"}


def read(directory: Path | None, webhook: WebhookDef) -> tuple[list[bytes], str]:
    """Returns the usable keys, and a problem unless all is well. A problem has nothing of a file's content."""
    name = f"{webhook.tenant}.{webhook.name}"
    if directory is None:
        return [], f"there is no file {name}, because public.webhook_secrets is not set"
    keys = list[bytes]()
    problem = ""
    for file in (directory / name, directory / f"{name}.2"):
        try:
            if text := read_text(file).strip():
                keys.append(_key(webhook.signature, text))
        except FileNotFoundError:
            continue
        except OSError as error:
            problem = f"the file {file.name} cannot be read: {error.strerror}"
        except ValueError:
            problem = f"the file {file.name} must have only one line, with a {webhook.signature} secret"
    return keys, problem or ("" if keys else f"the file {name} is missing or empty")


def _key(signature: str, text: str) -> bytes:
    if not re.fullmatch(_FORMS[signature], text):
        raise ValueError
    return b64decode(text.removeprefix("whsec_") + "==") if signature == "standard" else text.encode()
