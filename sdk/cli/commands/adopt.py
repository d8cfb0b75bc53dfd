"""`konik adopt` gives default names to the project or the module that now defines their functions."""

from typing import Annotated

import typer

from konik.sdk.cli import loader
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.output import printable
from konik.sdk.language.tasks import Task
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import name_owners
from konik.sdk.registration.workflows import fingerprints
from konik.sdk.workflow_function import WorkflowFunction, all_with_children


def adopt(
    places: Annotated[
        list[str],
        typer.Argument(
            metavar="MODULE[:NAME]…", help="Modules, files or folders, such as `shop.orders`, `orders.py:buy` or `.`."
        ),
    ],
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Take over the names of tasks and workflows, after their project was renamed or their code has moved.

    It registers no code. The former owner's workers continue, but its deploys and its new workers are refused.
    """
    loaded = [loader.load(place) for place in places]
    functions = all_with_children(function for place in loaded for function in place.served(WorkflowFunction))
    workflows = [function.compiled for function in functions]
    requests = [
        *name_owners.of_workflows(workflows, fingerprints(workflows)),
        *name_owners.of_tasks(task for place in loaded for task in place.served(Task)),
    ]
    former = ask_cluster(server, certificates, lambda client: name_owners.adopt(client, requests))
    for owner in former:
        kind = "task" if owner.name.startswith(TASK_PREFIX) else "workflow"
        name = owner.name.removeprefix(TASK_PREFIX)
        typer.echo(printable(f"adopted the {kind} {name} from {owner.project or owner.modules[-1]}"))
    if not former:
        typer.echo("none of this code's names had another owner")
