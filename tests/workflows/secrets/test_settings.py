"""A definition holds only those values of the module that the workflow's code can read."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError
from tests.samples import sample
from tests.workflows.python import both_outcomes, load, module_of, same_as_python

SECRET = "hunter2-of-production"

MODULE = """
import asyncio, enum, functools, logging, os
from dataclasses import asdict, dataclass, field, replace
from typing import Any, NamedTuple
import pydantic
from pydantic_settings import BaseSettings
from konik.sdk import Masked, parallel, task, workflow

KEY = {secret!r}

def read_key():
    return KEY

@dataclass(frozen=True)
class Database:
    password: str = KEY
    token: str = field(default_factory=lambda: read_key())
    pool: int = 5

    def fits(self, count):
        return count <= self.pool

class Settings(BaseSettings):
    stripe_key: str
    approval_from: int = 100
    database: Database = Database()
    limits: dict[str, Any] = {{"eu": 1, "us": KEY}}

    def needs_approval(self, euros: int) -> bool:
        return euros >= self.threshold

    def limit(self, region="eu"):
        return self.limits[region]

    @property
    def threshold(self) -> int:
        return self.approval_from

    @property
    def store(self) -> Database:
        return self.database

class Guarded(pydantic.BaseModel):
    key: pydantic.SecretStr
    pin: Masked[str]
    most: int = 7

    def allows(self, count: int) -> bool:
        return count <= self.most

class Service(BaseSettings):
    url: pydantic.PostgresDsn = f"postgres://app:{{KEY}}@localhost/app"
    database: Database = Database()
    retries: int = 3

    def may_retry(self, count: int) -> bool:
        return count < self.retries

@dataclass
class Request:
    euros: int
    database: Database = Database()

SERVICE = Service()

class Account(NamedTuple):
    key: str
    fee: int

@dataclass
class Gateway:
    name: str
    key: str

    def __str__(self):
        return self.name

@dataclass
class Mailer:
    host: str
    password: str = field(repr=False)

GATEWAY, MAILER = Gateway("stripe", KEY), Mailer("smtp", KEY)

class Name(enum.StrEnum):
    LIMIT = "limit"

@dataclass
class Job:
    settings: Settings
    euros: int

settings, GUARDED = Settings(stripe_key=KEY), Guarded(key=KEY, pin=KEY)
CONFIG = {{"key": KEY, "limit": 100, "retries": 3, "mail": {{"password": KEY, "port": 25}}}}
TENANTS = {{"eu": {{"key": KEY, "fee": 2}}, "us": {{"key": KEY + "!", "fee": 3}}}}
ACCOUNTS = [Account(KEY, 1), Account(KEY, 2)]

@task
def echo(value: Any) -> Any:
    return value

def option(name, default=None):
    return CONFIG.get(name, default)

def is_large(euros, chosen: Settings = settings):
    return euros > chosen.approval_from

def after_step(chosen):
    return echo(chosen.approval_from) + chosen.store.pool

@functools.lru_cache
def get_settings() -> Settings:
    return Settings(stripe_key=KEY)

@functools.cache
def get_pin() -> Masked[str]:
    return KEY

@dataclass
class Region:
    name: str = ""

    def __post_init__(self):
        self.name = os.environ.get("REGION", "eu")

def current():
    return settings

@workflow
def flow(region: str, euros: int) -> Any:
{body}
"""


def source_of(body, secret=SECRET):
    return MODULE.format(secret=secret, body=textwrap.indent(body, "    "))


def definition_of(body, secret=SECRET):
    return load(source_of(body, secret), "with_settings").flow.compile()


READ_IN_PART = [
    "return settings.needs_approval(euros)",
    "return euros >= CONFIG.get('limit', 0)",
    "return [is_large(euros), is_large(euros, settings)]",
    "chosen = settings\necho(1)\nreturn [chosen.threshold, chosen.needs_approval(euros), chosen.limit()]",
    "return settings.database.fits(euros)",
    "return after_step(current())",
    "return [option('limit'), option('absent', 4), option(Name.LIMIT)]",
    "return CONFIG.get('mail', {}).get('port')",
    "return [TENANTS[region]['fee'], region in TENANTS, len(TENANTS), sorted(TENANTS.keys())]",
    "return {name: tenant['fee'] for name, tenant in TENANTS.items()}",
    "return sum(account.fee for account in ACCOUNTS)",
    "return [echo(at + account.fee) for at, account in enumerate(ACCOUNTS[:2])]",
    "return [CONFIG[name] for name in ('limit', 'retries')]",
    "return [{**CONFIG, 'limit': euros}['retries'], (CONFIG | {'a': 1})['a'], dict(CONFIG)['limit']]",
    "job = Job(settings, euros)\necho(1)\nreturn job.settings.needs_approval(job.euros)",
    "chosen = settings if echo(True) else None\nreturn chosen is settings and getattr(chosen, 'approval_from', 0)",
    "return GUARDED.allows(euros)",
    "service = SERVICE\necho(1)\nreturn [service.may_retry(euros), service.database.fits(1)]",
    "return Request(euros).database.pool",
    "return [sorted(ACCOUNTS, key=lambda x: -x.fee)[0].fee, max(ACCOUNTS, key=lambda x: x.fee).fee]",
    "return [get_settings().approval_from, get_settings().needs_approval(euros), is_large(euros, get_settings())]",
    "return [echo(tenant['fee']) for tenant in parallel(list(TENANTS.values()))]",
    "found = []\nfor tenant in TENANTS.values():\n  found.append(tenant)\nreturn [echo(it['fee']) for it in found]",
    "found = {}\nfound[region] = settings\nreturn found['eu'].needs_approval(euros)",
    "return [f'{GATEWAY} {MAILER!r}', str(GATEWAY), str([MAILER]), '%s: %d' % (GATEWAY, euros)]",
    "logging.info('using %s and %s', GATEWAY, MAILER)\nlogging.info('using %s', GATEWAY)",
    "match CONFIG:\n  case {'limit': int(limit)}:\n    return limit",
]


@pytest.mark.parametrize("body", sample(READ_IN_PART, every=2))
def test_a_value_that_the_code_cannot_read_is_not_stored(body):
    found, expected = both_outcomes(source_of(body), "'eu', 150")
    assert found == expected and "Error" not in str(expected[0])
    assert SECRET not in str(definition_of(body))


def test_no_digest_depends_on_an_unread_value():
    body = "chosen = settings if echo(True) else None\nreturn chosen is settings and chosen.database.fits(euros)"
    one, other = definition_of(body), definition_of(body, "another")
    assert one == other and "shared" in str(one)


@pytest.mark.parametrize(
    "body",
    [
        "return echo(CONFIG)",
        "return CONFIG.get(region.replace('eu', 'key'))",
        "name = region.replace('eu', 'key') or 'limit'\nreturn option(name)",
        "return list(map(lambda name: CONFIG[name or 'limit'], ['key']))",
        "return [asdict(settings.database), replace(settings.database, pool=1).password]",
        "return f'{settings.database}'",
        "key, _ = ACCOUNTS[euros % 2]\nreturn key",
        "names = {'a': 'limit'}\nnames['a'] = 'key'\nreturn CONFIG[names['a']]",
        "found = []\nfound.append(TENANTS[region])\nreturn found[-1]['key']",
        "found = [ACCOUNTS[0], ACCOUNTS[1]]\nfound.append(None)\nreturn found[-2].key",
        "found = []\nfound.append(GATEWAY)\nreturn f'{found}'",
        "found = {}\nfound['a'] = CONFIG\nreturn echo(found)",
        "return '%r' % (GATEWAY,)",
        "return '%s' % [GATEWAY][:1]",
        "return f'{GATEWAY!r}'",
        "first, *others = TENANTS.values()\nreturn others[-1]['key']",
        "chosen = settings\nreturn chosen.limit(*['us'])",
        "return current().limit('us')",
        "return echo(SERVICE.model_copy().database.password)",
        "return min(ACCOUNTS, key=lambda x: x.fee).key",
        "return Database().password + Database(pool=euros).token + str(settings.database.fits(1))",
    ],
)
def test_a_value_that_the_code_can_read_is_kept(body):
    found, expected = both_outcomes(source_of(body), "'eu', 150")
    assert found == expected and SECRET in str(found[0])


def test_a_deploy_lists_the_parts_that_are_read():
    sources = definition_of("return settings.needs_approval(CONFIG.get('mail')['port'])").sources
    (listing,) = (each.text for each in sources if each.name == "constants")
    lines = [line.partition("  #")[0] for line in listing.splitlines()]
    assert lines == ["CONFIG['mail']['port'] = 25", "settings.approval_from = 100"]


def test_a_deploy_lists_what_is_read_from_a_cached_getter():
    assert "get_settings().approval_from = 100" in str(definition_of("return get_settings().approval_from"))


def test_the_masked_result_of_a_cached_getter_is_refused():
    with pytest.raises(WorkflowSyntaxError, match=r"get_pin\(\) is masked, but its value would be stored"):
        definition_of("return echo(get_pin())")


@pytest.mark.parametrize("read", ["Settings(stripe_key='k').approval_from", "Region().name", "os.environ['PATH']"])
def test_a_read_of_the_environment_is_refused(read):
    with pytest.raises(WorkflowSyntaxError, match="would be read at compile time. Read it into a constant"):
        definition_of(f"return {read}")


def test_settings_are_refused_as_the_default_of_an_input():
    source = source_of("return chosen.approval_from").replace("euros: int) -> Any", "chosen: Settings = settings)")
    with pytest.raises(WorkflowSyntaxError, match="the default of 'chosen' would be stored"):
        load(source, "with_settings").flow.compile()


def test_printing_lists_that_may_hold_each_other_compiles():
    """The analysis must not follow each of the paths between them, whose number is a factorial."""
    nesting = "".join("    rows = [rows, LIMITS[key]]\n" for _ in range(30))
    head = "from konik.sdk import workflow\nLIMITS = {'low': 1}\n@workflow\ndef flow(key: str) -> str:\n    rows = []\n"
    same_as_python(module_of(f"{head}{nesting}    return str(rows)").flow, "low")
