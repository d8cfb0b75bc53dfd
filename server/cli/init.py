"""`konik init`: writes the configuration and certificates for all machines of a new cluster."""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated

import typer

from konik.api.inputs.documents import read_text
from konik.cluster.config import node_id
from konik.cluster.config.address import Address
from konik.cluster.config.types import base_url
from konik.cluster.partitions.layout import PORT_STEP
from konik.server.pki.ca import has_cas, issue_for_client, issue_for_node
from konik.statemachine.topology.routing import PARTITIONS_MAX, REPLICAS_DEFAULT, replica_count

CLIENTS, PEERS, PUBLIC = 2023, 2011, 5023
"""The ports for clients, for other nodes, and for guests and webhooks."""

OPERATOR = "operator"

_CLUSTER_ID = re.compile(r"""^cluster_id\s*=\s*["'](.+?)["']""", re.MULTILINE)
_PARTITIONS = re.compile(r"^partitions = (\d{1,2})$", re.MULTILINE)
_REPLICAS = re.compile(r"^replicas = (\d)$", re.MULTILINE)
_PREFERRED = re.compile(r'^preferred_leaders = \["(.+)"\]$', re.MULTILINE)
_PUBLIC_URL = re.compile(r'^url = "(.+)"$', re.MULTILINE)
_MEMBER = re.compile(r'^\[members\.(.+)\]\npeer = "(.+):\d+"$', re.MULTILINE)
"""Matches the id and the host of a member as `configuration` writes them."""


def init(
    nodes: Annotated[
        list[str],
        typer.Argument(metavar="NODE=HOST", help="The id of each node, and the host that other nodes and clients use."),
    ],
    directory: Annotated[
        Path, typer.Option("--directory", file_okay=False, help="Where to write it. Keep it safe: it holds the keys.")
    ] = Path("cluster"),
    cluster_id: Annotated[str, typer.Option(help="The name of the cluster; it never changes.")] = "production",
    partitions: Annotated[
        int | None,
        typer.Option(min=1, max=PARTITIONS_MAX, help="How many partitions the new cluster starts with; by default 1."),
    ] = None,
    replicas: Annotated[
        int | None, typer.Option(help="How many replicas each partition has: 3, 5 or 7; by default 3.")
    ] = None,
    prefer: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NODE", help="A node that should lead, such as one near the workers. Repeat it, best first."
        ),
    ] = None,
    public_url: Annotated[
        str | None, typer.Option(metavar="URL", help="Adds the listener for guests and webhooks, at this address.")
    ] = None,
) -> None:
    """Write the configuration and the certificates for the machines of a new cluster.

    Writes one directory for each node, to be copied to /etc/konik on its machine, and one with the operator's
    certificate. In the new cluster, only that certificate has permissions.

    The certificates expire after a year. Run the command again with the same --directory to renew them: it uses the
    certificate authorities in that directory, and never overwrites a konik.toml that you have edited.
    """
    hosts = dict(_parse_node(given) for given in nodes)
    if len(hosts) < len(nodes):
        raise typer.BadParameter("two nodes have the same id")
    if unknown := [each for each in prefer or () if each not in hosts]:
        raise typer.BadParameter(f"--prefer names {unknown[0]}, which is not among the nodes: {', '.join(hosts)}")
    _require_one_cluster_id([directory / node / "konik.toml" for node in hosts], cluster_id)
    try:
        if replicas is not None and replica_count(replicas) > len(hosts):
            typer.echo(f"warning: {replicas} replicas need {replicas} nodes; until then, there are fewer", err=True)
        public_url = public_url and base_url(public_url)
        is_renewal = has_cas(certificates := directory / "certificates")
        for node, host in hosts.items():
            place = directory / node
            _move(issue_for_node(certificates, node, [host]), place / "tls")
            typer.echo(f"{place}/: for /etc/konik on {host}")
            _write_configuration(
                place / "konik.toml", cluster_id, node, hosts, partitions, replicas, prefer, public_url
            )
        own = directory / OPERATOR
        _move(issue_for_client(certificates, OPERATOR), own)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    typer.echo(f"{own}/: for you; export KONIK_CERTIFICATES={own}")
    if is_renewal:
        typer.echo(f"Signed by the existing certificate authorities in {certificates}/.")
    else:
        typer.echo(
            f"Created new certificate authorities in {certificates}/. The nodes and clients of an existing cluster do "
            "not trust them: to renew its certificates, pass the --directory of its first `konik init`."
        )


def _require_one_cluster_id(files: list[Path], cluster_id: str) -> None:
    """Refuses to write a new node's configuration with an id that would keep it from joining the existing nodes."""
    existing = [file for file in files if file.exists()]
    if len(existing) == len(files):
        return
    for file in existing:
        found = _CLUSTER_ID.search(read_text(file, errors="replace"))
        if found and found[1] != cluster_id:
            raise typer.BadParameter(f"{file} belongs to the cluster {found[1]}; pass --cluster-id {found[1]}")


def _write_configuration(
    file: Path,
    cluster_id: str,
    node: str,
    hosts: Mapping[str, str],
    partitions: int | None,
    replicas: int | None,
    prefer: Sequence[str] | None,
    public_url: str | None,
) -> None:
    """Writes a node's configuration. If the file was edited, or has another cluster id, it goes into FILE.new.

    For an argument that is None, the file keeps the value that it has. A file without an administrator gets none,
    because its cluster may still be rolled back to a release without that setting.
    """
    existing = read_text(file, errors="replace") if file.exists() else None
    had = int(found[1]) if (found := _PARTITIONS.search(existing or "")) else 1
    had_replicas = int(found[1]) if (found := _REPLICAS.search(existing or "")) else REPLICAS_DEFAULT
    had_preferred = found[1].split('", "') if (found := _PREFERRED.search(existing or "")) else []
    had_url = found[1] if (found := _PUBLIC_URL.search(existing or "")) else None
    is_closed = existing is None or ADMINISTRATOR in existing
    chosen = partitions or had, replicas or had_replicas, prefer or had_preferred
    content = configuration(cluster_id, node, hosts, *chosen, is_closed, public_url or had_url)
    proposed = file.with_name(f"{file.name}.new")
    had_hosts = dict(_MEMBER.findall(existing or ""))
    unedited = configuration(cluster_id, node, had_hosts, had, had_replicas, had_preferred, is_closed, had_url)
    if existing not in (None, unedited):
        proposed.write_text(content, "utf-8")
        typer.echo(f"  kept {file}, which was edited or has another cluster_id; compare it with {proposed}")
        return
    file.write_text(content, "utf-8")
    proposed.unlink(missing_ok=True)


def _move(source: Path, to: Path) -> None:
    """Moves the files of `source` into `to`. Other files in `to`, such as the operator's own certificates, stay."""
    to.parent.mkdir(parents=True, exist_ok=True)
    if not to.exists():
        source.rename(to)
        return
    for file in source.iterdir():
        file.replace(to / file.name)
    source.rmdir()


def _parse_node(given: str) -> tuple[str, str]:
    node, _, host = given.partition("=")
    if with_port := re.fullmatch(r"([^:]+|\[.+\]):\d+", host):
        raise typer.BadParameter(
            f"{given!r} has a port; write {node}={with_port[1]} instead. Nodes use port {CLIENTS} for clients and "
            f"{PEERS} for each other. To change that, edit konik.toml afterwards"
        )
    host = host[1:-1] if host.startswith("[") and host.endswith("]") else host
    try:
        address = Address.parse(f"[{host}]:{CLIENTS}" if ":" in host else f"{host}:{CLIENTS}")
        return node_id(node), address.written_host
    except ValueError:
        raise typer.BadParameter(f"{given!r} is not NODE=HOST, such as konik-1=konik-1.example.org") from None


def configuration(
    cluster_id: str,
    node: str,
    hosts: Mapping[str, str],
    partitions: int = 1,
    replicas: int = REPLICAS_DEFAULT,
    preferred: Sequence[str] = (),
    is_closed: bool = True,
    public_url: str | None = None,
) -> str:
    """Returns the konik.toml of one node. `hosts` maps every node's id to its host."""
    members = "\n".join(
        f'\n[members.{name}]\npeer = "{host}:{PEERS}"\nclient = "{host}:{CLIENTS}"' for name, host in hosts.items()
    )
    several = ADMINISTRATOR if is_closed else ""
    several += "" if partitions == 1 else SEVERAL.format(count=partitions, step=PORT_STEP, peers=PEERS)
    several += "" if replicas == REPLICAS_DEFAULT else REPLICAS.format(count=replicas)
    several += PREFERRED.format(nodes=json.dumps(list(preferred))) if preferred else ""
    text = FILE.format(cluster_id=cluster_id, node=node, members=members, several=several, peers=PEERS, clients=CLIENTS)
    return text + (PUBLIC_LISTENER.format(port=PUBLIC, url=public_url) if public_url else "")


ADMINISTRATOR = f"""
# In a new cluster, only the certificate with this name has permissions.
administrator = "{OPERATOR}"
"""

SEVERAL = """
# The number of partitions of a new cluster. Partition N listens for other nodes on port {peers} + {step} * N.
partitions = {count}
"""

REPLICAS = """
# The number of replicas of each partition of a new cluster. `konik partition replicas` changes it later.
replicas = {count}
"""

PREFERRED = """
# The nodes or zones that should lead, best first.
preferred_leaders = {nodes}
"""

PUBLIC_LISTENER = """
# The only port that may face the internet. It serves guests and webhooks. Their certificate must come from a public CA:
# name one here, or put a proxy in front that trusts clients-ca.pem.
[public]
listen = "0.0.0.0:{port}"
url = "{url}"
certificate = "/etc/konik/tls/server.pem"
key = "/etc/konik/tls/server.key"
webhook_secrets = "/etc/konik/webhooks"
# files = "s3://BUCKET/PREFIX"  # the workers' KONIK_OBJECTS, for guests' files
"""

FILE = """\
# One node of a cluster. All nodes use the same file, except for `node`.

cluster_id = "{cluster_id}"
node = "{node}"
data_dir = "/var/lib/konik/data"
{several}
# A node without data asks to join, and the leader adds it.
admit_nodes = true

# The addresses on which this node listens. The addresses that others use are under [members].
peer_listen = "0.0.0.0:{peers}"
http = "0.0.0.0:1822"
{members}

# Nodes connect to each other with mutual TLS. Each certificate has the node's id as a DNS name. Their CA must sign
# nothing else.
[tls]
ca = "/etc/konik/tls/nodes-ca.pem"
certificate = "/etc/konik/tls/node.pem"
key = "/etc/konik/tls/node.key"

# Clients authenticate with a certificate from the clients' CA. Its common name is their principal. You can add more
# listeners, each with its own name and port.
[listeners.clients]
listen = "0.0.0.0:{clients}"
certificate = "/etc/konik/tls/server.pem"
key = "/etc/konik/tls/server.key"
client_ca = "/etc/konik/tls/clients-ca.pem"
"""
