"""The configuration of a node, which is validated before anything starts.

It comes from a TOML file, `KONIK_*` variables and flags. Flags override variables, and variables override the file. A
message about a wrong setting must say what to do.
"""

import re
import tomllib
from contextvars import ContextVar
from hashlib import blake2b
from pathlib import Path
from typing import Annotated, Any, Literal, override
from urllib.parse import urlsplit

from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    ValidationError,
    ValidationInfo,
    field_validator,
    model_validator,
)
from pydantic_settings import (
    BaseSettings,
    InitSettingsSource,
    PydanticBaseSettingsSource,
    SettingsConfigDict,
    SettingsError,
)

from konik.api.inputs.documents import pasting_hint, read_text
from konik.api.pb.credentials_pb2 import CERTIFICATE, LOGIN, SERVICE, CredentialKind
from konik.cluster.config.address import Address
from konik.cluster.config.errors import explained, misspelt_variables, refuse_misspelt_hold, removed_settings
from konik.cluster.config.resources import DEFAULT_BYTES, DEFAULT_SHARES, MINIMUM_BYTES, replicas_within
from konik.cluster.config.types import (
    ANY_CASE,
    BaseUrl,
    Bytes,
    Count,
    Directory,
    ExistingFile,
    Flag,
    HeldVersion,
    HostPort,
    Names,
    Number,
    Origins,
    Seconds,
)
from konik.statemachine import version
from konik.statemachine.limits.names import require_principal_id
from konik.statemachine.rejection import Rejection
from konik.statemachine.security.identity import ANONYMOUS
from konik.statemachine.topology.routing import PARTITIONS_MAX, REPLICAS_DEFAULT, replica_count


class ConfigurationError(Exception):
    """The configuration is invalid. The message says why, and what to do."""


NODE_LETTERS_MAX = 63
"""The longest node id, as for a DNS label. Longer ids would be truncated in the keys of the state."""

ZONE_LETTERS_MAX = 63
"""The longest zone name, as for the value of a Kubernetes label."""

REPLACE_SECONDS_MIN = 10.0
"""With a shorter `replace_after_s`, even a quick restart would move a node's replicas."""

LOG_TAIL_ENTRIES = 1_000
LOG_RETENTION_SECONDS = 6 * 3600.0

_NODE_ID = re.compile(rf"[A-Za-z0-9][-A-Za-z0-9.]{{0,{NODE_LETTERS_MAX - 1}}}")


def node_id(given: str) -> str:
    """Returns `given` if it is a valid node id. Otherwise raises ValueError, which says what is allowed."""
    if _NODE_ID.fullmatch(given) is None:
        raise ValueError(
            f"{given!r} is not a valid node id: use at most {NODE_LETTERS_MAX} letters, digits, dots and hyphens"
        )
    return given


NodeId = Annotated[str, AfterValidator(node_id)]


class _Settings(BaseModel):
    model_config = ConfigDict(frozen=True, extra="forbid")


class MemberConfig(_Settings):
    """The addresses of one cluster member."""

    peer: HostPort = Field(description="the address at which other nodes reach it")
    client: HostPort = Field(description="the address at which clients reach it")
    http: HostPort | None = Field(
        default=None,
        description="its `http` address, if it runs on this machine; the console links to it during an outage",
    )

    @field_validator("peer", "client")
    @classmethod
    def _can_be_reached(cls, address: Address, info: ValidationInfo) -> Address:
        if address.is_wildcard:
            listen = "listen" if info.field_name == "client" else "peer_listen"
            raise ValueError(
                f"{address.written_host} is a wildcard address, which nothing can connect to: write the name or "
                f'address by which others reach this node, and set `{listen} = "{address}"` to listen on it'
            )
        return address


class Tls(_Settings):
    """PEM files for connections between nodes. The certificate must name this node's id; all come from one CA."""

    ca: ExistingFile = Field(description="the CA that signed the certificates of all nodes")
    certificate: ExistingFile = Field(description="this node's certificate, which must name its id")
    key: ExistingFile = Field(description="the certificate's private key")


FILE_BYTES_MAX = 25_000_000


class OAuth(_Settings):
    """The identity provider whose tokens authenticate callers.

    The node verifies signed tokens (JWT) itself. It introspects other tokens at the provider, as the client
    `client_id`.
    """

    issuer: str = Field(
        pattern=r"^https?://",
        description="the provider's URL, as in its tokens' `iss`; http only on a loopback address",
    )
    audience: str = Field(min_length=1, description="the `aud` claim of tokens for this cluster")
    client_id: str | None = Field(None, description="the client id with which the node introspects opaque tokens")
    client_secret_file: ExistingFile | None = Field(None, description="a file with that client's secret")
    login_client: str | None = Field(
        None, description="the public client for console logins; it must allow redirects to the console"
    )
    login_scope: str = Field("openid profile", min_length=1, description="the scopes that the console requests")
    login_parameters: dict[str, str] = Field(
        {}, description="additional parameters of the console's authorization request, such as `audience` for Auth0"
    )
    user_claim: str | None = Field(
        None, min_length=1, description="the claim that names a user's principal; the default depends on the provider"
    )
    groups_claim: str | None = Field(
        None,
        min_length=1,
        description="the claim with the caller's groups, such as `groups` or `realm_access.roles`; "
        "with it, no caller falls back to `anonymous`",
    )
    ignore_case: Flag = Field(
        False, description="a user's name counts in lower case, also for principals and permissions"
    )
    client_claim: str | None = Field(
        None, min_length=1, description="the claim that names a service's principal; default: its client id"
    )
    ca: ExistingFile | None = Field(
        None, description="the CA of the provider's TLS certificate; default: the system's CAs"
    )
    discovery_token_file: ExistingFile | None = Field(
        None, description="a file with a bearer token for the provider's metadata and keys, as Kubernetes requires"
    )

    @model_validator(mode="after")
    def _check_consistency(self) -> OAuth:
        if (self.client_id is None) != (self.client_secret_file is None):
            raise ValueError("client_id and client_secret_file go together: set both, or neither")
        url = urlsplit(self.issuer)
        if url.scheme == "http" and not Address(url.hostname or "", 80).is_loopback:
            raise ValueError(
                f"an attacker between this node and {self.issuer} could substitute signing keys; use https"
            )
        return self


class ListenerConfig(_Settings):
    """A TLS port for clients. It serves gRPC, or HTTP for browsers and clients without gRPC.

    With `client_ca`, clients authenticate with a certificate. With `oauth`, they authenticate with a token.
    """

    listen: HostPort = Field(description="the address to listen on, as HOST:PORT")
    protocol: Annotated[Literal["grpc", "http"], ANY_CASE] = Field(
        "grpc", description="the protocol; http serves the API as JSON"
    )
    certificate: ExistingFile = Field(description="the server certificate that clients see")
    key: ExistingFile = Field(description="the certificate's private key")
    client_ca: ExistingFile | None = Field(
        default=None, description="clients must present a certificate signed by this CA"
    )
    oauth: OAuth | None = Field(default=None, description="clients must present a token from this provider")
    allowed_origins: Origins = Field(
        default=(), description="other sites whose pages may call this HTTP listener, such as https://shop.example.com"
    )
    files: str | None = Field(
        default=None,
        min_length=1,
        description="the workers' `KONIK_OBJECTS`; with it, this HTTP listener serves and takes files",
    )
    file_bytes_max: Bytes = Field(
        default=FILE_BYTES_MAX, gt=0, le=1 << 30, description="the size limit of an uploaded file"
    )

    @model_validator(mode="after")
    def _require_http(self) -> ListenerConfig:
        if self.files and self.protocol != "http":
            raise ValueError('files needs protocol = "http"')
        if self.allowed_origins and self.protocol != "http":
            raise ValueError('allowed_origins is for browsers, so it needs protocol = "http"')
        return self

    @property
    def knows_callers(self) -> bool:
        """Whether every caller must authenticate."""
        return bool(self.credentials)

    @property
    def credentials(self) -> tuple[CredentialKind, ...]:
        """The kinds of credential that name its callers. With OAuth that is the token, even with mutual TLS."""
        if self.oauth is not None:
            return LOGIN, SERVICE
        return () if self.client_ca is None else (CERTIFICATE,)


class PublicConfig(_Settings):
    """The port for guests and webhooks. It serves nothing else, so it can face the internet."""

    listen: HostPort = Field(description="the address to listen on")
    url: BaseUrl = Field(description="its https address on the internet, the same on all nodes")
    certificate: ExistingFile | None = Field(None, description="the server certificate, unless a proxy ends TLS")
    key: ExistingFile | None = Field(None, description="its private key")
    files: str | None = Field(None, min_length=1, description="default: a listener's `files`, or `http_files`")
    file_bytes_max: Bytes = Field(FILE_BYTES_MAX, gt=0, le=1 << 30, description="the size limit of a guest's file")
    webhook_secrets: Directory | None = Field(None, description="the directory of the webhooks' secrets")

    @model_validator(mode="after")
    def _check_consistency(self) -> PublicConfig:
        if (self.certificate is None) != (self.key is None):
            raise ValueError("certificate and key go together: set both, or neither")
        return self

    @property
    def tls(self) -> ListenerConfig | None:
        """The port as a TLS listener, if it has a certificate."""
        if self.certificate is None or self.key is None:
            return None
        return ListenerConfig(listen=self.listen, protocol="http", certificate=self.certificate, key=self.key)


_from_file = ContextVar[dict[str, Any]]("from_file")
"""The settings of the file that `load` is reading. Pydantic gives no arguments to a model's sources."""


class Config(BaseSettings):
    """All settings of one node."""

    model_config = SettingsConfigDict(
        env_prefix="KONIK_",
        env_nested_delimiter="__",
        env_ignore_empty=True,
        extra="forbid",
        frozen=True,
        validate_default=True,
    )

    cluster_id: str = Field(
        min_length=1, description="the cluster's name, the same on all members; recorded in the data directory"
    )
    node: NodeId = Field(description="this node's id, a key of `members`")
    data_dir: Directory = Field(description="this node's data directory; created by --bootstrap")
    members: dict[NodeId, MemberConfig] = Field(min_length=1, description="every node, this one included")
    listen: HostPort | None = Field(
        None, description="the address for clients without TLS; default: the member's client address if no `listeners`"
    )
    listeners: dict[str, ListenerConfig] = Field(
        {}, description="TLS ports for clients, each under a name of your choice"
    )
    public: PublicConfig | None = Field(None, description="the listener for guests and webhooks")
    client_target_port: Count | None = Field(
        None,
        ge=1,
        le=65_535,
        description="the local port that this node's `client` address leads to, if a load balancer changes the port",
    )
    administrator: str | None = Field(
        None,
        description="the principal that is the only one with permissions in a new cluster. Set it on all nodes",
    )
    administrator_credential: Annotated[Literal["certificate", "login", "service"], ANY_CASE] = Field(
        "certificate", description="how `administrator` authenticates: by a certificate, or a user's or service's token"
    )
    allow_anonymous: Flag = Field(
        False,
        description="accept unauthenticated callers from other machines, for example on a private network; without "
        "`administrator`, every caller of a new cluster is an admin",
    )
    peer_listen: HostPort | None = Field(
        None, description="the address to listen on for peers; default: the member's peer address"
    )
    http_files: str | None = Field(None, min_length=1, description="like a listener's `files`, for the API at `http`")
    http: HostPort | None = Field(
        None,
        description=(
            "the address for metrics and health; on a loopback address it also serves the API as JSON to the callers "
            "that `listen` accepts; default: disabled"
        ),
    )
    otlp_endpoint: str | None = Field(
        None,
        pattern=r"^https?://",
        description="an OpenTelemetry collector that also receives the metrics, by OTLP over HTTP",
    )
    tls: Tls | None = Field(None, description="mutual TLS between nodes; optional only on loopback addresses")
    admit_nodes: Flag = Field(
        False, description="add nodes that ask to join without `konik member add`, including those that lost their disk"
    )
    partitions: Count = Field(
        1,
        ge=1,
        le=PARTITIONS_MAX,
        description="the number of partitions of a new cluster; an existing cluster keeps the partitions that it has",
    )
    replicas: Annotated[Count, AfterValidator(replica_count)] = Field(
        REPLICAS_DEFAULT,
        description="the replicas of each partition of a new cluster: 3, 5 or 7; `konik partition replicas` changes it",
    )
    replace_after_s: Seconds = Field(
        600.0, description="move the replicas of a node that has been silent for this long to spare nodes; 0: never"
    )
    separate_gateway: Flag = Field(
        False, description="serve clients from a separate process even if the cluster has only one partition"
    )
    zone: str = Field(
        "",
        max_length=ZONE_LETTERS_MAX,
        description="this node's availability zone or rack; a partition's replicas are placed in different zones",
    )
    preferred_leaders: Names = Field(
        (),
        description="the nodes or zones that should lead, best first, such as the zone of the workers. Set it on all "
        "nodes",
    )
    fail_at_thread_limit: Flag = Field(
        False,
        description="fail a run of a builder WfSpec that starts more than 64 child threads at once, as LittleHorse "
        "does; by default further threads are queued",
    )
    max_machine_version: HeldVersion | None = Field(
        None,
        description="the highest machine version to activate; set it on every node to keep an upgrade reversible; "
        "default: the release's latest",
    )
    random_run_ids: Flag = Field(
        False,
        description="generate run ids that are random from their first digit; by default they begin with the time, "
        "which makes the store write less. Set it on all nodes",
    )
    follow_clock_jumps: Flag = Field(
        False,
        description="when the clocks jump ahead, as after a laptop's sleep, move the cluster time at once instead of "
        "gradually; that cannot be undone if they are wrong. `konik dev` sets it",
    )
    straight_path: Flag = Field(
        True,
        description="apply common commands by a faster path with the same results",
    )
    min_election_timeout_s: Seconds = Field(
        0.3,
        gt=0,
        description="the shortest time without a message from the leader after which a follower starts an election",
    )
    max_election_timeout_s: Seconds = Field(0.6, gt=0, description="the upper bound of the randomised election timeout")
    heartbeat_s: Seconds = Field(0.1, gt=0, description="the interval between the leader's heartbeats")
    checkpoint_commands: Count = Field(
        20_000, ge=100, description="take a checkpoint of the state after this many commands"
    )
    checkpoint_seconds: Seconds = Field(
        60.0, gt=0, description="take a checkpoint after this many seconds, if the state has changed"
    )
    log_tail_entries: Count = Field(
        LOG_TAIL_ENTRIES, ge=0, description="entries kept in memory before a checkpoint, for slow followers"
    )
    log_retention_s: Seconds | None = Field(
        None,
        ge=0,
        description="how long older entries stay on disk, with the values of deleted runs, for absent followers and "
        "continuous backups; default: 6 h, or 0 if `log_tail_entries` is below its default",
    )
    log_retention_bytes: Bytes = Field(
        1 << 30, ge=0, description="the size limit of those entries for each replica; less if disk space is short"
    )
    audit_bytes: Bytes = Field(
        256 << 20, ge=1 << 20, description="the size limit of the audit trail; the oldest records are deleted first"
    )
    memory_bytes: Bytes = Field(
        DEFAULT_BYTES,
        ge=MINIMUM_BYTES,
        description="the node's memory limit; if it is not set, it rises to 384 MiB for each process",
    )
    disk_reserve_bytes: Bytes | None = Field(
        None,
        ge=0,
        description="with less free disk space, new runs and events are refused; 0: never; default: 5 % of the disk, "
        "from 32 MiB to 1 GiB",
    )
    tenant_query_share: Number = Field(
        DEFAULT_SHARES.query_seconds,
        gt=0,
        description="the fraction of the node's time that one tenant's queries may take while other tenants use it too",
    )
    tenant_short_streams_per_s: Number = Field(
        DEFAULT_SHARES.short_streams,
        gt=0,
        description=(
            "how many of one tenant's worker streams per second may close within 10 s without a task, while other "
            "tenants use the node too"
        ),
    )
    log_level: Annotated[Literal["debug", "info", "warning", "error"], ANY_CASE] = Field(
        "info", description="the lowest level that is logged"
    )
    log_format: Annotated[Literal["auto", "text", "json", "journal"], ANY_CASE] = Field(
        "auto", description="`auto` is text on a terminal, journal under systemd, and otherwise json"
    )

    @classmethod
    @override
    def settings_customise_sources(
        cls,
        settings_cls: type[BaseSettings],
        init_settings: PydanticBaseSettingsSource,
        env_settings: PydanticBaseSettingsSource,
        dotenv_settings: PydanticBaseSettingsSource,
        file_secret_settings: PydanticBaseSettingsSource,
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        return init_settings, env_settings, InitSettingsSource(settings_cls, _from_file.get({}))

    @field_validator("administrator")
    @classmethod
    def _names_a_principal(cls, name: str | None) -> str | None:
        """The cluster would refuse another name only in its first entry, and stay open."""
        if name is None:
            return None
        if name == ANONYMOUS or not name.isprintable():
            raise ValueError("write the name in the administrator's certificate or token, or remove the setting")
        try:
            require_principal_id(name)
        except Rejection as rejection:
            raise ValueError(rejection.message) from None
        return name

    @field_validator("replace_after_s")
    @classmethod
    def _outlasts_a_restart(cls, seconds: float) -> float:
        if seconds != 0 and not seconds >= REPLACE_SECONDS_MIN:
            raise ValueError(f"write at least {REPLACE_SECONDS_MIN:g} s, or 0 to never replace a node's replicas")
        return seconds

    @model_validator(mode="after")
    def _check_consistency(self) -> Config:
        if self.node not in self.members:
            known = ", ".join(sorted(self.members))
            raise ValueError(f"node {self.node!r} is not among the members ({known}): add it, or correct `node`")
        refuse_misspelt_hold(self.max_machine_version)
        held = self.max_machine_version or version.KNOWN
        if self.random_run_ids and version.SORTED_IDS.is_in(held) and not version.RANDOM_ID_SETTING.is_in(held):
            raise ValueError(
                f"random_run_ids has no effect while max_machine_version is {held}: set it when you end the hold"
            )
        peers = [str(member.peer) for member in self.members.values()]
        if shared := {peer for peer in peers if peers.count(peer) > 1}:
            raise ValueError(f"two members have the same peer address, {min(shared)}: each needs its own")
        if self.tls is None:
            addresses = [member.peer for _, member in sorted(self.members.items())]
            if self.peer_listen is not None:
                addresses.append(self.peer_listen)
            open_to_others = [str(address) for address in addresses if not address.is_loopback]
            if open_to_others:
                raise ValueError(
                    f"others can reach the peer addresses {', '.join(open_to_others)}, so nodes must use mutual TLS; "
                    "set `tls` with ca, certificate and key, or use loopback addresses"
                )
        ports = [address.port for address in self._client_addresses]
        ports += [] if self.public is None else [self.public.listen.port]
        if twice := {port for port in ports if ports.count(port) > 1}:
            raise ValueError(f"two listeners for clients have the port {min(twice)}: each needs its own")
        if open_to_all := [str(address) for address in self._open_addresses if not address.is_loopback]:
            raise ValueError(
                f"{', '.join(open_to_all)} would accept unauthenticated callers from other machines: use `listeners` "
                "with `client_ca` or `oauth`, or set `allow_anonymous = true` if the network is trusted"
            )
        if not self.heartbeat_s < self.min_election_timeout_s <= self.max_election_timeout_s:
            raise ValueError("heartbeat_s < min_election_timeout_s <= max_election_timeout_s must hold")
        return self

    @property
    def warnings(self) -> list[str]:
        """A line for each variable that looks misspelt."""
        return list(misspelt_variables(Config))

    @property
    def plain_listener(self) -> Address | None:
        """The address on which clients are served without TLS, if any."""
        return self.listen or (
            None if any(each.protocol == "grpc" for each in self.listeners.values()) else self.me.client
        )

    @property
    def public_files(self) -> str | None:
        """The object store of the public listener. All listeners name the workers' store."""
        own = None if self.public is None else self.public.files
        return next(filter(None, (own, *(other.files for other in self.listeners.values()), self.http_files)), None)

    @property
    def tls_listeners(self) -> dict[str, ListenerConfig]:
        """Every listener with a certificate, by the name of its table."""
        public = {} if self.public is None or self.public.tls is None else {"public": self.public.tls}
        return {f"listeners.{name}": listener for name, listener in self.listeners.items()} | public

    @property
    def _client_addresses(self) -> list[Address]:
        """The addresses of all listeners for clients."""
        plain = [] if self.plain_listener is None else [self.plain_listener]
        return plain + [each.listen for each in self.listeners.values()]

    @property
    def _open_addresses(self) -> list[Address]:
        """The addresses that accept unauthenticated callers. Empty if `allow_anonymous` permits that."""
        if self.allow_anonymous:
            return []
        known = {each.listen for each in self.listeners.values() if each.knows_callers}
        return [address for address in self._client_addresses if address not in known]

    @property
    def credentials(self) -> list[CredentialKind]:
        """The kinds of credential that the listeners accept."""
        return sorted({kind for listener in self.listeners.values() for kind in listener.credentials})

    @property
    def must_be_closed(self) -> bool:
        """Whether it is a mistake if callers without a principal are admins."""
        serves_others = not all(address.is_loopback for address in self._client_addresses)
        return self.administrator is not None or (serves_others and not self.allow_anonymous)

    @property
    def replicas_max(self) -> int | None:
        """How many replicas the node accepts, including that of partition 0. None if `memory_bytes` is not set.

        It limits only further replicas. A node always runs those that it has, so that no upgrade stops it.
        """
        return replicas_within(self.memory_bytes) if "memory_bytes" in self.model_fields_set else None

    @property
    def log_retention(self) -> float:
        """`log_retention_s`, or its default. A low `log_tail_entries` has always asked for a short log."""
        if self.log_retention_s is not None:
            return self.log_retention_s
        return 0.0 if self.log_tail_entries < LOG_TAIL_ENTRIES else LOG_RETENTION_SECONDS

    @property
    def leader_rank(self) -> int:
        """How many entries of `preferred_leaders` precede this node or its zone."""
        own = (rank for rank, name in enumerate(self.preferred_leaders) if name in (self.node, self.zone))
        return next(own, len(self.preferred_leaders))

    @property
    def me(self) -> MemberConfig:
        """This node's entry in `members`."""
        return self.members[self.node]

    @property
    def cluster_bytes(self) -> bytes:
        """The cluster's id as the 16 bytes that data directories and Hellos hold."""
        return blake2b(self.cluster_id.encode(), digest_size=16).digest()


def load(file: Path | None = None, **flags: Any) -> Config:
    """Loads and validates this node's configuration.

    Raises:
        ConfigurationError: with one line for each invalid setting.
    """
    from_file = {} if file is None else _read(file)
    if removed := list(removed_settings(from_file)):
        raise ConfigurationError("\n".join(removed))
    try:
        with _from_file.set(from_file):
            return Config(**{name: value for name, value in flags.items() if value is not None})
    except ValidationError as error:
        raise ConfigurationError("\n".join(explained(error, Config))) from error
    except SettingsError as error:
        raise ConfigurationError(f"a KONIK_* variable cannot be read: {error}; write tables as JSON") from error


def _read(file: Path) -> dict[str, Any]:
    try:
        return tomllib.loads(text := read_text(file))
    except (FileNotFoundError, IsADirectoryError) as error:
        raise ConfigurationError(f"there is no configuration file {file}") from error
    except OSError as error:
        raise ConfigurationError(f"{file} cannot be read: {error.strerror}") from error
    except tomllib.TOMLDecodeError as error:
        raise ConfigurationError(f"{file} is not a TOML file: {error}{pasting_hint(text)}") from error
    except ValueError as error:
        raise ConfigurationError(f"{file} is not a TOML file: {error}") from error
