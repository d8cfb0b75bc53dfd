"""`logging`, structlog and loguru write to the run's history, with their fields."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError, workflow
from konik.testing import Cluster
from tests.workflows.python import locally, module_of

pytestmark = pytest.mark.slow

HEAD = """
import asyncio, logging, pathlib, structlog, sys, traceback
from dataclasses import dataclass
from typing import Annotated
from loguru import logger
from konik.sdk import Var, task, workflow

plain, structured = logging.getLogger("shop"), structlog.get_logger()
billing, shipping = structlog.get_logger(team="billing"), logger.bind(team="shipping")
ROOT = pathlib.PurePosixPath("/data")

@dataclass
class Unprintable:
    n: int
    def __repr__(self):
        return str(id(self))

@task
async def check(value: str) -> None:
    if value != "ok":
        raise ValueError(f"bad {value}")

def logger_for(n: int) -> structlog.stdlib.BoundLogger:
    return structlog.get_logger("shop").bind(n=n)

def note(log: structlog.stdlib.BoundLogger) -> None:
    log.info("noted")

async def visit(log, item):
    await check("ok")
    log.info("visited", item=item)

@workflow
async def flow(n: int, pin: Annotated[str, Var(masked=True)]) -> None:
"""

CAUGHT = "try:\n await check('x')\nexcept ValueError as error:\n "
FAILED = "failed exception=ValueError('bad x')"

LINES = {
    "plain.info('%s of %s', n, 3, extra={'to': 'Ada'}, stacklevel=2)": ["2 of 3 to='Ada'"],
    "for more in ({'n': n}, None):\n logging.info('100%', extra=more)": ["100% n=2", "100%"],
    "plain.info('a', extra={'root': ROOT, 'log': plain})": ["a root='/data' log='<Logger>'"],
    "plain.info('a', extra={'it': Unprintable(n), 'n': n})": ["a it=… n=2"],
    CAUGHT + "plain.exception('failed')\n plain.info('failed', exc_info=error)": [FAILED, FAILED],
    CAUGHT + "for shown in (True, False):\n  plain.info('failed', exc_info=shown)": [FAILED, "failed"],
    CAUGHT + "structured.exception('failed')\n logger.opt(exception=error).info('failed')": [FAILED, FAILED],
    CAUGHT + "plain.error('failed', exc_info=sys.exc_info())": [FAILED],
    CAUGHT + "plain.error('%s', traceback.format_exc())\n traceback.print_exc()": ["ValueError: bad x"] * 2,
    CAUGHT + "logger.error(f'{n} {traceback.format_exc()}')": ["2 ValueError: bad x"],
    "structured.info('got %d', n, a=1, **{'b': [n]})\nawait billing.ainfo(event='b')": [
        "got 2 a=1 b=[2]",
        "b team='billing'",
    ],
    "log = structlog.get_logger(a=n)\nn += 1\nawait check('ok')\nlog.bind(b=n).info('x')\nlog.info('y', a=0)": [
        "x a=2 b=3",
        "y a=0",
    ],
    "log = billing\nfor i in range(n):\n if i:\n  log = log.bind(i=i)\n log.info('x')": [
        "x team='billing'",
        "x team='billing' i=1",
    ],
    "billing.bind(n=n).unbind('team').info('x')\nbilling.bind().new(a=1).info('y')": ["x n=2", "y a=1"],
    "log: structlog.BoundLogger = logger_for(n)\nnote(log)\nnote(structured)": ["noted n=2", "noted"],
    "log = logger_for(n)\nawait asyncio.gather(*(visit(log.bind(a=i), i) for i in [1]))": ["visited n=2 a=1 item=1"],
    "logger.info('{} for {who:>4}', n, who='Ada')\nshipping.info('{a}')": [
        "2 for  Ada who='Ada'",
        "{a} team='shipping'",
    ],
    "logger.info('{.n} {rows[0]}', Unprintable(n), rows=[n])": ["2 2 rows=[2]"],
}


def flow_of(body, options=""):
    return module_of(HEAD.replace("@workflow", f"@workflow({options})") + textwrap.indent(body, "    ")).flow


def logs_of(flow):
    run = Cluster(flow, retries=False).start(flow, 2, "s3cret")
    assert run.result is None
    return run.logs


@pytest.mark.parametrize("body", LINES)
def test_a_line_has_the_message_and_the_fields(body):
    flow = flow_of(body)
    assert [text for _, text in logs_of(flow)] == LINES[body]
    assert locally(flow, 2, "") is None, "the library takes this call too"


def test_a_call_without_fields_stores_only_its_message():
    assert logs_of(flow_of(f"{CAUGHT}plain.error('failed')")) == [("ERROR", "failed")]


def test_each_method_has_its_level():
    body = "structured.warn('a')\nstructured.log(10, 'a')\nlogger.success('a')\nlogger.log('ERROR', 'a')"
    assert [level for level, _ in logs_of(flow_of(body, "debug_logs=True"))] == ["WARNING", "DEBUG", "INFO", "ERROR"]


@pytest.mark.parametrize(
    ("body", "levels"),
    [
        ("for level in (5, 20, 35, 40, 60):\n plain.log(level, 'got %s', n)", "INFO WARNING ERROR CRITICAL"),
        ("for i in range(n):\n log = plain.error if i else plain.info\n log('got %s', n)", "INFO ERROR"),
        ("log = plain.info\nif n:\n log = plain.warning\nawait check('ok')\nlog('got %s', n)", "WARNING"),
        ("{1: plain.info, 2: plain.error}[n]('got %s', n)", "ERROR"),
    ],
)
def test_a_level_can_depend_on_the_run(body, levels):
    assert logs_of(flow_of(body)) == [(level, "got 2") for level in levels.split()]


@pytest.mark.parametrize(
    "use", ["plain.info(await check(traceback.format_exc()))", "text = traceback.format_exc()", "print(sys.exc_info())"]
)
def test_a_traceback_that_may_leave_the_log_is_refused(use):
    with pytest.raises(WorkflowSyntaxError, match="needs a traceback"):
        flow_of(CAUGHT + use).compile()


DEBUG_CALLS = [
    "plain.debug('%s', {})",
    "logging.debug(f'{{{}}}')",
    "plain.log(15, 'a', extra={{'a': {}}})",
    "structured.debug('a', a={})",
    "structured.bind(a={}).debug('a')",
    "await billing.adebug('a', **{{'a': {}}})",
    "logger.trace('{{}}', {})",
    "logger.log('DEBUG', {})",
]


@pytest.mark.parametrize("call", DEBUG_CALLS)
def test_a_debug_line_is_stored_only_if_the_workflow_asks(call):
    body = call.format("n * 12345")
    run = (cluster := Cluster(flow := flow_of(body), retries=False)).start(flow, 2, "")
    assert (run.result, run.logs) == (None, []) and b"24690" not in b"".join(cluster.engine.view.pairs.values())
    [(_, text)] = logs_of(flow_of(body, "debug_logs=True"))
    assert "24690" in text


@pytest.mark.parametrize("call", DEBUG_CALLS)
def test_the_arguments_of_a_line_that_is_not_stored_are_evaluated(call):
    failing = f"try:\n {call.format('left.pop()')}\nexcept IndexError:\n print('empty')"
    assert logs_of(flow_of(f"left = [n]\n{call.format('left.pop()')}\n{failing}")) == [("INFO", "empty")]


def test_the_level_of_a_logger_makes_no_version(caplog):
    flow, requests = flow_of("plain.debug('%s', n)\nplain.info('%s', n)"), []
    for level in ("DEBUG", "ERROR"):
        with caplog.at_level(level), caplog.at_level(level, "shop"):
            requests.append(workflow(flow.function).compile())
    assert requests[0] == requests[1]


def test_a_message_that_does_not_fit_its_arguments_does_not_fail_the_run():
    assert logs_of(flow_of("logger.info('{missing}', n=n)")) == [("INFO", "{missing} n=2")]


@pytest.mark.parametrize(
    "body",
    [
        "plain.info('a', extra={'pin': pin})",
        "logger.info('{pin}', pin=pin)",
        "log = structured.bind(pin=pin)\nawait check('ok')\nnote(log)",
        "seen = []\nlog = logger.bind(seen=seen)\nseen.append(pin)\nawait check('ok')\nnote(log)",
        "try:\n await check(pin)\nexcept ValueError:\n await check('ok')\n traceback.print_exc()",
        "plain.log(10 * n, 'a %s', pin)",
        "try:\n await check(pin)\nexcept ValueError:\n await check('ok')\n plain.error(traceback.format_exc())",
        "try:\n await check(pin)\nexcept ValueError:\n await check('ok')\n plain.exception('failed')",
    ],
)
def test_a_masked_field_stays_masked(body):
    flow = flow_of(body)
    run = Cluster(flow, retries=False).start(flow, 2, "s3cret")
    assert run.logs and "s3cret" not in repr((run.logs, run.variables))


@pytest.mark.parametrize(
    "body",
    [
        "structlog.contextvars.bind_contextvars(n=n)",
        "with logger.contextualize(n=n):\n pass",
        "logger.add('file.log')",
        "plain.isEnabledFor(10)",
        "plain.log(plain.level, 'a')",
        "if logging.root.level < 20:\n plain.info('a')",
        "(structured.bind(), n)[n].info('a')",
    ],
)
def test_any_other_use_of_a_logger_is_shown_the_form_that_works(body):
    with pytest.raises(WorkflowSyntaxError, match=r"log = logger\.bind"):
        flow_of(body).compile()
