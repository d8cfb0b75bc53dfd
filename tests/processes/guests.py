"""Keeps a guest's link, and calls its routes on a real node."""

import json
from contextlib import closing
from http.client import HTTPConnection
from queue import Queue

from konik.sdk import Assignment, task
from tests.polling import SECONDS_MAX
from tests.workflows.guests.harness import mail

links = Queue()


@task(name=mail.name)
def keep_link(form: Assignment) -> None:
    links.put(form.url)


def send(address, token, route, **values):
    body = json.dumps({"results": {name: {"str": value} for name, value in values.items()}})
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    with closing(HTTPConnection(address, timeout=SECONDS_MAX)) as connection:
        connection.request("POST", f"/guest/{route}", body, headers)
        return connection.getresponse().status
