"""`konik export` copies a subscription of the change feed to Kafka or to a webhook."""

import asyncio
import logging
import os
from collections.abc import Generator
from contextlib import AbstractAsyncContextManager, contextmanager, suppress
from pathlib import Path
from typing import Annotated, cast

import typer

from konik.api.inputs.documents import read_text
from konik.sdk.cli.arguments import duration
from konik.sdk.cli.commands.subscription import Statuses, Workflows
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.output import log_to_stderr
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError
from konik.sdk.export import kafka_settings, relay, webhook_messages
from konik.sdk.resources.searches import Status
from konik.sdk.worker.signals import SIGNALS

app = typer.Typer(no_args_is_help=True, add_completion=False, help="Copy the change feed to Kafka or to a webhook.")

SECRET = "KONIK_WEBHOOK_SECRET"
STOP_S = relay.GRACE_S + 15
"""After a signal: the grace period, and time for the last acknowledgement. Kubernetes waits 30 s by default."""

Subscription = Annotated[
    str, typer.Argument(help="The subscription to read, which is created if it is missing. Give each exporter its own.")
]


@app.command()
def kafka(
    subscription: Subscription,
    brokers: Annotated[str, typer.Argument(help="Kafka's bootstrap servers: HOST:PORT,…")],
    cluster_id: Annotated[
        str, typer.Option(metavar="NAME", help="The first part of the topics' names, as LHS_CLUSTER_ID.")
    ] = "cluster1",
    partitions: Annotated[
        int, typer.Option(min=1, max=100_000, help="The partitions of the execution topic, if it is created.")
    ] = 12,
    producer_config: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            exists=True,
            dir_okay=False,
            help="librdkafka's settings, as lines of name=value. "
            f"A variable such as {kafka_settings.PREFIX}SASL_PASSWORD takes precedence.",
        ),
    ] = None,
    skip_gaps: Annotated[
        bool, typer.Option("--skip-gaps", help="Log a gap in the subscription and continue, instead of exiting.")
    ] = False,
    skip_oversized: Annotated[
        bool,
        typer.Option("--skip-oversized", help="Log a record that exceeds its topic's limit and continue without it."),
    ] = False,
    workflows: Workflows = None,
    statuses: Statuses = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Write changes to Kafka, as LittleHorse's output topics.

    The topics are CLUSTER_TENANT_execution and CLUSTER_TENANT_metadata, and are created if they are missing. Delivery
    is at least once, and in order for each run. Masked values stay masked. The command runs until it is stopped.
    """
    with _extra("kafka"):
        from konik.sdk.export.kafka import Topics, connect

    settings = kafka_settings.producer_settings(brokers, producer_config, os.environ)
    topics = Topics.of(cluster_id, _tenant())
    opening = connect(settings, topics, partitions, skips_gaps=skip_gaps, skips_oversized=skip_oversized)
    _run(server, certificates, subscription, opening, workflows, statuses)


@app.command()
def webhook(
    subscription: Subscription,
    url: Annotated[str, typer.Argument(envvar="KONIK_WEBHOOK_URL", help="The endpoint that gets a POST per change.")],
    secret_file: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            exists=True,
            dir_okay=False,
            help=f"The signing secret, whsec_…, instead of {SECRET}. To rotate it, list the new and the old one.",
        ),
    ] = None,
    types: Annotated[
        list[str] | None,
        typer.Option("--type", metavar="TYPE", help="Send only this type, such as wf_run or wf_run.error. Repeatable."),
    ] = None,
    concurrency: Annotated[
        int, typer.Option(min=1, max=relay.WINDOW_CHANGES_MAX, help="The most requests at once, each of another run.")
    ] = 8,
    timeout: Annotated[float, duration(help="How long one request may take.", least_s=0.1)] = 30,
    workflows: Workflows = None,
    statuses: Statuses = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Post changes to a URL, signed by the Standard Webhooks specification.

    A change is retried until the endpoint answers 2xx, and the later changes of its run wait for it. The command runs
    until it is stopped, or the endpoint answers 410.
    """
    with _extra("webhook"):
        from konik.sdk.export.webhook import Endpoint, connect, origin_of, signers_of

    origin_of(url)
    chosen = webhook_messages.selected(types) if types else None
    if secret_file is None:
        signers = signers_of(os.environ.get(SECRET, ""), SECRET)
    elif os.environ.get(SECRET):
        raise UsageError(f"both --secret-file and {SECRET} are set; remove one of them")
    else:
        with as_usage_error(ValueError, about=str(secret_file)):
            secrets = read_text(secret_file)
        signers = signers_of(secrets, str(secret_file))
    opening = connect(Endpoint(url, signers, chosen, concurrency, timeout), _tenant())
    _run(server, certificates, subscription, opening, workflows, statuses)


@contextmanager
def _extra(name: str) -> Generator[None]:
    """Turns a missing or unusable package into the command that installs it."""
    try:
        yield
    except ModuleNotFoundError as missing:
        advice = f"run pip install '.[{name}]' in a clone of Konik"
        raise KonikError(f"this exporter needs the package {missing.name}; {advice}") from None
    except ImportError as refusal:
        raise KonikError(str(refusal)) from None


def _tenant() -> str:
    return os.environ.get("LHC_TENANT_ID", "").strip() or "default"


def _run(
    server: str | None,
    certificates: Path | None,
    subscription: str,
    opening: AbstractAsyncContextManager[relay.Destination],
    workflows: list[str] | None,
    statuses: list[str] | None,
) -> None:
    chosen = cast("list[Status] | None", statuses or None)

    async def until_a_signal(client: Client) -> None:
        log_to_stderr("INFO", "%(asctime)s %(levelname)s %(message)s")
        logging.getLogger("httpx2").setLevel(logging.WARNING)  # It logs every request.
        exporting = asyncio.create_task(relay.export(client, subscription, opening, workflows or None, chosen))

        def stop() -> None:
            exporting.get_loop().call_soon_threadsafe(exporting.cancel)

        with SIGNALS.stopping(stop, STOP_S), suppress(asyncio.CancelledError):
            await exporting

    ask_cluster(server, certificates, until_a_signal)
