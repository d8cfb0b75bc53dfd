"""Configuration: sources, precedence, and messages that say what to do."""

import json
from copy import deepcopy
from functools import reduce
from operator import getitem
from pathlib import Path

import pytest
from pydantic import ValidationError
from typer.testing import CliRunner

from konik.cluster.config import Config, ConfigurationError, OAuth, load
from konik.cluster.config.address import Address
from konik.sdk.cli.main import app
from tests.samples import sample

FILE = """
cluster_id = "test"
node = "a"
data_dir = "{directory}"

[members.a]
peer = "127.0.0.1:7001"
client = "127.0.0.1:2023"

[members.b]
peer = "127.0.0.1:7002"
client = "127.0.0.1:2024"
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "konik.toml"
    path.write_text(FILE.format(directory=tmp_path / "data"))
    return path


def test_the_file_is_enough(file: Path) -> None:
    config = load(file)
    assert config.node == "a" and str(config.me.client) == "127.0.0.1:2023" and sorted(config.members) == ["a", "b"]


def test_the_example_for_three_machines_is_a_configuration(tmp_path: Path) -> None:
    example = (Path(__file__).parents[4] / "deploy" / "systemd" / "konik.toml").read_text()
    for name in ("nodes-ca.pem", "node.pem", "node.key", "clients-ca.pem", "server.pem", "server.key"):
        (tmp_path / name).touch()
    file = tmp_path / "konik.toml"
    file.write_text(example.replace("/etc/konik/tls", str(tmp_path)))
    config = load(file)
    assert sorted(config.members) == ["konik-1", "konik-2", "konik-3"]
    assert config.tls is not None


def test_the_environment_wins_over_the_file_and_flags_win_over_both(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KONIK_NODE", "b")
    assert load(file).node == "b"
    assert load(file, node="a").node == "a"


def test_everything_can_come_from_the_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KONIK_CLUSTER_ID", "test")
    monkeypatch.setenv("KONIK_NODE", "a")
    monkeypatch.setenv("KONIK_DATA_DIR", str(tmp_path))
    monkeypatch.setenv("KONIK_MEMBERS", '{"a": {"peer": "127.0.0.1:7001", "client": "127.0.0.1:2023"}}')
    assert load().me.peer.port == 7001


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"node": "z"}, "not among the members (a, b)"),
        ({"node": "n" * 64}, "at most 63 letters"),
        ({"listen": "nonsense"}, "write HOST:PORT"),
        ({"listen": "127.0.0.1:99999"}, "a port is a number from 1 to 65535"),
        ({"heartbeat_s": 1.0}, "heartbeat_s < min_election_timeout_s"),
        ({"listen": 2023}, "'2023' is not an address: write HOST:PORT"),
        ({"colour": "green"}, "colour is not a setting; check the spelling"),
        ({"tls": {"ca": "/nowhere", "certificate": "/nowhere", "key": "/nowhere"}}, "there is no file /nowhere"),
        ({"listeners": {"a": {"listen": "localhost:1", "key": "/no"}}}, "listeners.a.key: there is no file /no"),
        ({"listeners": {"a": {"client_tls": "x"}}}, "listeners.a.client_tls is not a setting; check the spelling"),
    ],
    ids=lambda case: case if isinstance(case, str) else "",
)
def test_a_wrong_setting_is_refused_with_what_to_do(file: Path, change: dict[str, object], message: str) -> None:
    with pytest.raises(ConfigurationError) as refused:
        load(file, **change)
    assert message in str(refused.value)


def test_what_is_missing_is_named_in_one_line_with_the_ways_to_give_it() -> None:
    with pytest.raises(ConfigurationError) as refused:
        load()
    assert str(refused.value) == (
        "missing: cluster_id, node, data_dir, members; set this in the file that --config names, or as "
        "KONIK_CLUSTER_ID, KONIK_NODE, KONIK_DATA_DIR, KONIK_MEMBERS"
    )


def test_an_empty_variable_is_none(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KONIK_NODE", "")
    monkeypatch.setenv("KONIK_HTTP", "")
    config = load(file)
    assert (config.node, config.http) == ("a", None)


def test_nodes_on_a_network_need_tls(file: Path) -> None:
    file.write_text(file.read_text().replace("127.0.0.1:7002", "10.0.0.2:7002"))
    with pytest.raises(ConfigurationError, match="mutual TLS"):
        load(file)


def test_two_members_at_one_address_are_refused(file: Path) -> None:
    file.write_text(file.read_text().replace("127.0.0.1:7002", "127.0.0.1:7001"))
    with pytest.raises(ConfigurationError, match="same peer address"):
        load(file)


def test_a_missing_file_is_named(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationError, match=r"no configuration file .*nothing\.toml"):
        load(tmp_path / "nothing.toml")


def test_a_nested_setting_is_named_as_its_variable_is(file: Path) -> None:
    file.write_text(file.read_text().replace('client = "127.0.0.1:2023"', ""))
    with pytest.raises(ConfigurationError, match=r"missing: members\.a\.client; .* as KONIK_MEMBERS__A__CLIENT"):
        load(file)


@pytest.mark.parametrize(
    ("content", "place"), [(b"cluster_id = what?\n", "line 1"), (b"\xff", "line 1 is not valid UTF-8")]
)
def test_a_file_that_is_not_toml_is_refused_with_the_place(file: Path, content: bytes, place: str) -> None:
    file.write_bytes(content)
    with pytest.raises(ConfigurationError, match=rf"konik\.toml is not a TOML file: .*{place}"):
        load(file)


def test_a_variable_that_cannot_be_read_is_refused_with_its_name(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KONIK_MEMBERS", "{")
    with pytest.raises(ConfigurationError, match='"members".* write tables as JSON'):
        load(file)


def test_a_node_that_others_can_reach_needs_tls_even_if_it_is_alone(tmp_path: Path) -> None:
    members = {"a": {"peer": "10.0.0.1:7001", "client": "127.0.0.1:2023"}}
    with pytest.raises(ConfigurationError, match="can reach the peer addresses 10.0.0.1:7001"):
        load(cluster_id="c", node="a", data_dir=tmp_path, members=members)


@pytest.mark.parametrize("host", ["0.0.0.0", "[::]", "0", "[0:0::0]", "[::ffff:0.0.0.0]"])
@pytest.mark.parametrize(("which", "setting"), [("client", "listen"), ("peer", "peer_listen")])
def test_a_member_is_not_found_at_every_address(tmp_path: Path, host: str, which: str, setting: str) -> None:
    members = {"a": {"peer": "127.0.0.1:7001", "client": "127.0.0.1:2023", which: f"{host}:2000"}}
    with pytest.raises(ConfigurationError) as refused:
        load(cluster_id="c", node="a", data_dir=tmp_path, members=members)
    assert f"members.a.{which}: {host} is a wildcard address" in str(refused.value)
    assert f'and set `{setting} = "{host}:2000"` to listen on it' in str(refused.value)


def test_what_listens_to_others_needs_tls(file: Path) -> None:
    with pytest.raises(ConfigurationError, match=r"0\.0\.0\.0:7001"):
        load(file, peer_listen="0.0.0.0:7001")


def test_one_address_in_plain_is_enough_for_clients_and_listeners_take_its_place(file: Path, tmp_path: Path) -> None:
    (tmp_path / "pem").touch()
    listener = {"listen": "0.0.0.0:2023", "certificate": tmp_path / "pem", "key": tmp_path / "pem"}
    listeners = {"outside": listener | {"client_ca": tmp_path / "pem"}}
    assert load(file).plain_listener == Address("127.0.0.1", 2023)
    assert load(file, listeners=listeners).plain_listener is None
    assert load(file, listeners=listeners, listen="localhost:2025").plain_listener == Address("localhost", 2025)
    with pytest.raises(ConfigurationError, match="two listeners for clients have the port 2023"):
        load(file, listeners=listeners, listen="localhost:2023")


def test_a_provider_on_another_machine_is_reached_by_tls() -> None:
    for issuer in ("https://id.example.org", "http://localhost/realms/work", "http://[::1]:8080"):
        assert OAuth(issuer=issuer, audience="konik").issuer == issuer
    for issuer in ("http://id.example.org", "http://localhost@id.example.org"):
        with pytest.raises(ValueError, match="use https"):
            OAuth(issuer=issuer, audience="konik")


def test_a_provider_is_asked_with_an_id_and_its_secret_or_not_at_all(file: Path, tmp_path: Path) -> None:
    (tmp_path / "pem").touch()
    oauth = {"issuer": "https://id.example.org", "audience": "konik"}
    listener = {"listen": "0.0.0.0:2023", "certificate": tmp_path / "pem", "key": tmp_path / "pem", "oauth": oauth}
    assert load(file, listeners={"outside": listener}).listeners["outside"].knows_callers
    oauth["client_id"] = "konik"
    with pytest.raises(ConfigurationError, match=r"outside\.oauth: client_id and client_secret_file go together"):
        load(file, listeners={"outside": listener})


@pytest.mark.parametrize("with_tls", [False, True])
def test_strangers_come_in_from_other_machines_only_if_the_configuration_says_so(
    file: Path, tmp_path: Path, with_tls: bool
) -> None:
    (tmp_path / "pem").touch()
    listener = {"listen": "0.0.0.0:2023", "certificate": tmp_path / "pem", "key": tmp_path / "pem"}
    settings: dict[str, object] = {"listeners": {"outside": listener}} if with_tls else {"listen": "0.0.0.0:2023"}
    with pytest.raises(
        ConfigurationError, match=r"0\.0\.0\.0:2023 would accept unauthenticated .* `allow_anonymous = true`"
    ):
        load(file, **settings)
    assert load(file, allow_anonymous=True, **settings).allow_anonymous


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_may_start_with_a_byte_order_mark(file: Path, encoding: str) -> None:
    expected = load(file).model_dump()
    file.write_text(file.read_text(), encoding=encoding, newline="\r\n")
    assert load(file).model_dump() == expected


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ("allow_anonymous = true", r"below \[members.b\], so move `allow_anonymous` above the file's first \[table\]"),
        ('htpp = "127.0.0.1:1"', "members.b.htpp is not a setting"),
        ('clinet = "127.0.0.1:1"', "did you mean `client`"),
        ('[tls]\nlog_level = "debug"', r"below \[tls\]"),
        ('[listeners.x.oauth]\naudiance = "a"', "did you mean `audience`"),
        ('[members.c.example]\npeer = "127.0.0.1:1"', r'\[members."c.example"\]'),
    ],
)
def test_an_unknown_key_is_refused_in_every_table(file: Path, lines: str, message: str) -> None:
    file.write_text(f"{file.read_text()}{lines}\n")
    with pytest.raises(ConfigurationError, match=message):
        load(file)


@pytest.mark.parametrize(
    ("name", "text", "value"),
    [
        ("memory_bytes", "1GiB", 1 << 30),
        ("audit_bytes", "5 MB", 5_000_000),
        ("checkpoint_seconds", "1h", 3600),
        ("heartbeat_s", "50ms", 0.05),
        ("checkpoint_commands", "1e4", 10_000),
        ("admit_nodes", "Yes ", True),
        ("log_level", "DEBUG", "debug"),
        ("preferred_leaders", " ['a', 'b'] ", ("a", "b")),
        ("http", " 127.0.0.1:80", Address("127.0.0.1", 80)),
        ("data_dir", "~/x", Path("/home/ada/x")),
        ("data_dir", "$HOME/x", Path("/home/ada/x")),
    ],
)
def test_the_file_and_the_variables_take_the_same_spellings(
    file: Path, monkeypatch: pytest.MonkeyPatch, name: str, text: str, value: object
) -> None:
    monkeypatch.setenv("HOME", "/home/ada")
    with monkeypatch.context() as patch:
        patch.setenv(f"KONIK_{name.upper()}", text)
        assert getattr(load(file), name) == value
    others = [line for line in file.read_text().splitlines() if not line.startswith(name)]
    file.write_text("\n".join([f'{name} = "{text}"', *others]))
    assert getattr(load(file), name) == value


def leaves(table, path=()):
    """Yields the path of each setting in a dumped configuration."""
    for name, value in table.items():
        yield from leaves(value, (*path, name)) if isinstance(value, dict) else [(*path, name)]


@pytest.mark.parametrize(
    "value",
    sample(["a,b", "1", 7, 0.5, True, "null", '"a"', "[::1]:9", ["a", "b"], ["http://a"], "http://a,http://b"], 4),
)
def test_every_variable_takes_what_the_file_takes(value, file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pem = str(file)
    oauth = {"issuer": "https://a", "audience": "a", "login_parameters": {"max_age": "1"}}
    web = {"listen": "localhost:1", "protocol": "http", "certificate": pem, "key": pem, "oauth": oauth}
    config = load(file, listeners={"web": web}, tls={"ca": pem, "certificate": pem, "key": pem})
    settings, compared = config.model_dump(mode="json", exclude_unset=True), 0
    monkeypatch.setattr("konik.cluster.config._read", lambda file: settings)
    for *tables, name in leaves(config.model_dump()):
        changed = deepcopy(settings)
        reduce(getitem, tables, changed)[name] = value
        try:
            expected = Config(**changed)
        except ValidationError:
            continue
        with monkeypatch.context() as patch:
            variable = "KONIK_" + "__".join([*tables, name]).upper()
            patch.setenv(variable, value if isinstance(value, str) else json.dumps(value))
            assert dict(load(file)) == dict(expected), variable
        compared += 1
    assert compared


@pytest.mark.parametrize("command", sample(["check", "server"], 2))
@pytest.mark.parametrize("variable", [None, "KONIK_CLIENT_TLS", "KONIK_CLIENT_TLS__KEY", "konik_client_tls__ca"])
def test_a_removed_setting_is_an_error_that_names_its_successor(command, variable, file: Path) -> None:
    file.write_text(file.read_text() + ("" if variable else '[client_tls]\nkey = "server.key"\n'))
    done = CliRunner().invoke(app, [command, "--config", str(file)], env={variable: "{}"} if variable else {})
    assert done.exit_code == 2 and "was removed; use [listeners.NAME]" in done.output


def test_every_numeric_setting_refuses_a_boolean(file: Path) -> None:
    """Pydantic would read `true` as 1. This also finds a new setting that bypasses the shared parsers."""
    numeric = [name for name, value in load(file) if type(value) in (int, float)]
    assert len(numeric) >= 10
    for name in numeric:
        with pytest.raises(ConfigurationError, match=f"{name}: 'true' is not a"):
            load(file, **{name: True})


def test_data_in_a_directory_that_is_named_tilde_is_not_abandoned(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(file.parent)
    Path("~/x").mkdir(parents=True)
    with pytest.raises(ConfigurationError, match="exists too; write the full path"):
        load(file, data_dir="~/x")
    with pytest.raises(ConfigurationError, match=r"cannot expand \$NOT_SET"):
        load(file, data_dir="$NOT_SET/x")


def test_a_variable_sets_one_address_of_a_member(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KONIK_MEMBERS__A__CLIENT", "127.0.0.1:9")
    assert load(file).me.client.port == 9


def test_a_misspelt_variable_gets_a_warning(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("KONIK_MEMORY_BYTE", "KONIK_SERVERS", "KONIK_PORT", "KONIK_SERVICE_HOST"):
        monkeypatch.setenv(name, "1")
    assert load(file).warnings == [
        "KONIK_MEMORY_BYTE is not a setting and is ignored; did you mean KONIK_MEMORY_BYTES?"
    ]


@pytest.mark.parametrize(
    "name",
    """
    KONIK_MAX_MACHINE_VERISON konik_max_machine_verison KONIK_MAXMACHINEVERSION KONIK_MACHINE_VERSION
    KONIK_MAX_MACHINE__VERSION KONIK__MAX_MACHINE_VERSION KONIK_MAX_MACHINE_VERSION__N1 KONIK_MAX-MACHINE-VERSION
    KONIK_MAX_STATE_MACHINE_VERSION KONIC_MAX_MACHINE_VERSION MAX_MACHINE_VERSION KONIK_MAX_VERSION
    KONIK_SETTINGS__MAX_MACHINE_VERSION
    """.split(),
)
def test_a_variable_that_misses_the_hold_of_the_version_is_refused(name: str, file: Path, monkeypatch) -> None:
    monkeypatch.setenv(name, "5")
    for held in (None, 6):
        with pytest.raises(ConfigurationError, match=f"{name} is not a setting.* KONIK_MAX_MACHINE_VERSION"):
            load(file, max_machine_version=held)
    assert load(file, max_machine_version=5).max_machine_version == 5, "a script may pass it on under the right name"
    monkeypatch.setenv(name, "")
    assert load(file).max_machine_version is None


def test_other_variables_with_a_version_do_not_stop_a_node(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("KONIK_VERSION", "KONIK_IMAGE_VERSION", "DOCKER_MACHINE_VERSION", "PODMAN_MACHINE_VERSION"):
        monkeypatch.setenv(name, "1")
    monkeypatch.setenv("konik_max_machine_version", "5")
    assert load(file).max_machine_version == 5 and load(file, max_machine_version=6).max_machine_version == 6


@pytest.mark.parametrize(
    "text", ["max_machine_verison = 5\n{}", "maxMachineVersion = 5\n{}", "{}max_machine_version = 5"]
)
def test_a_file_that_misses_the_hold_of_the_version_is_refused(text: str, file: Path) -> None:
    file.write_text(text.format(file.read_text()))
    with pytest.raises(ConfigurationError, match="is not a setting.*`max_machine_version`"):
        load(file)


def test_a_pasted_space_in_the_file_is_named(tmp_path: Path) -> None:
    (file := tmp_path / "konik.toml").write_text('node = "a"\ncluster_id =\xa0"c"\n', "utf-8")
    with pytest.raises(ConfigurationError, match="line 2.*no-break"):
        load(file)
