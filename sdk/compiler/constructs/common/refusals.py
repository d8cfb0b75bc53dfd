"""The reasons for which a workflow cannot call a function.

A reason must be true of the function itself. Most modules that do I/O also have pure functions, so those of the
standard library are listed by name, and a function that is not listed gets a reason that is true of all.
"""

import asyncio
from typing import Any

from konik.sdk.language.tasks import RepeatedTask, TaskStart

ONLY_FOR_STARTS = (
    "id=, if_exists=, delay=, expires=, headers=, unless_waiting= and every() are for a task that a client starts. In "
    "a workflow, call sleep() to wait, and use `with timeout(…)` to give up. Its tasks get the headers of its start"
)

ONLY_LOG_CALLS = (
    "is not supported. A workflow logs to its run's history, with `logging`, structlog or loguru, whatever their "
    "level is. Write `log.info('paid', extra={…})`, or `log = logger.bind(order=…)` and `log.info('paid')`. For debug "
    "lines, write @workflow(debug_logs=True)"
)

READS_ENVIRONMENT = "would be read at compile time. Read it into a constant of the module, or in a @task"

NEEDS_ZONE = (
    "depends on the machine's time zone. Write datetime.now(UTC), and add .date() for a date, or "
    ".replace(tzinfo=None) to compare it with naive datetimes in UTC"
)

_LOGGING = ("logging", "structlog", "loguru")
_LOCK = "Declare `lock = Limit('name', concurrent=1)` in the module, and write `with lock(run_id()):`"
_IO = "does I/O, which a workflow cannot do. Move it into a @task, and call that task here"
_IO_LIBRARY = "is part of a library that does I/O, which a workflow cannot do. Move it into a @task"
_NOT_BUILT_IN = "is not supported in a workflow. Move it into a @task, and call that task here"
_NOT_DATA = (
    "builds an object that a workflow cannot, because its class belongs to a library, extends one that does, or has a "
    "converter. Move the code that uses it into a @task"
)
_PATTERN = (
    "uses a regular expression, whose running time a workflow cannot limit. Use string methods, or move it into a @task"
)
_SECRET = "would keep its secret in the run's history. Use uuid4(), or move it into a @task"
_TRANSLATES = (
    "depends on the active language of the process, and a run has none. Translate in the @task that uses the text, "
    "and pass the language to it"
)
_CSV = "is not supported. Move it into a @task that turns the text into a list of rows, or the rows into the text"
_FAN_OUT = "To call a task for many items at once, write `[fetch(item) for item in parallel(items, limit=10)]`"
_WAIT = (
    "is not supported. Write `await asyncio.gather(a(), b())`, or loop over asyncio.as_completed() to get each result "
    "when it comes. If the slower call should be aborted, write `first(lambda: a(), lambda: b())`"
)
_DEFINITION = "is a definition. Write it at the top level of the module"
_REFLECTION = "is not supported. Name the attribute, or keep the values in a dict"
_VALIDATES = "runs pydantic's validation, which a workflow cannot. Call the class or model_validate(), or use a @task"


def _named(reason: str, **packages: str) -> dict[str, str]:
    return {f"{package}.{name}": reason for package, names in packages.items() for name in names.split()}


_FILES = "open stat lstat chmod mkdir rmdir unlink rename replace readlink"
_DOES_IO = _named(
    _IO,
    io="open",
    _io="open",
    os="makedirs removedirs renames walk popen fdopen",
    posix=f"{_FILES} listdir scandir remove system read write getcwd chdir access link symlink kill",
    genericpath="exists isfile isdir getsize getmtime",
    pathlib=f"{_FILES} read_text read_bytes write_text write_bytes exists is_file is_dir iterdir glob rglob touch",
    shutil="copy copy2 copyfile copytree move rmtree which disk_usage make_archive unpack_archive",
    subprocess="run call check_call check_output getoutput getstatusoutput Popen",
    socket="socket create_connection create_server getaddrinfo getfqdn",
    _socket="gethostbyname gethostname",
    _sqlite3="connect",
    smtplib="SMTP SMTP_SSL",
    urllib="urlopen urlretrieve",
    http="HTTPConnection HTTPSConnection",
    zoneinfo="available_timezones",
)

_GETTEXT = "gettext ngettext pgettext npgettext"

_BY_NAME = {
    **_DOES_IO,
    **_named(_PATTERN, re="compile match prefixmatch fullmatch search findall finditer split sub subn"),
    **_named(_SECRET, secrets="token_bytes token_hex token_urlsafe randbelow"),
    **_named(
        f"is not supported. {_FAN_OUT}",
        threading="Thread Timer",
        concurrent="ThreadPoolExecutor ProcessPoolExecutor as_completed wait",
    ),
    **_named(f"is not supported. {_LOCK}", threading="RLock", _thread="allocate_lock lock"),
    **_named(
        "is not supported. Set a variable, and write `wait_until(lambda: is_done)`",
        asyncio="Event Condition Barrier",
        _asyncio="Future",
        threading="Event Condition",
    ),
    **_named(
        "is not supported. Append to a list or a deque, and write `wait_until(lambda: items)`",
        asyncio="Queue LifoQueue PriorityQueue",
        queue="Queue",
    ),
    **_named(
        "needs an event loop, and a run has none. Use datetime.now(UTC), sleep() or asyncio.gather()",
        asyncio="current_task all_tasks",
        _asyncio="get_event_loop get_running_loop current_task",
    ),
    **_named(
        "needs a traceback, and a run has none. Write `except Exception as error:`, and use repr(error)",
        traceback="format_exc print_exc format_exception",
        sys="exc_info",
    ),
    **_named(_TRANSLATES, gettext=_GETTEXT, django=_GETTEXT, flask_babel=_GETTEXT),
    **_named(_CSV, _csv="reader writer", csv="DictReader DictWriter"),
    "_io.StringIO": "is not supported. Collect strings in a list and join them, or move the code into a @task",
    "sys.exit": "would end a process. Write `return`, or raise an exception",
    "asyncio.shield": "is not supported. Put the call into a `finally` block, whose steps are never cancelled",
    "asyncio.to_thread": "is not needed, because a @task never blocks the workflow. Call the function as a @task",
    "statistics.mean": "is not supported. Write `sum(values) / len(values)`, or move it into a @task",
    "asyncio.run": "is not supported. Write `async def` for the workflow, and await the call",
    "asyncio.timeout_at": "is not supported. Write `with timeout(…):`, which takes a datetime",
    "collections.OrderedDict": "is not supported. Use a dict, which keeps its order",
    "random.Random": "is not supported. Call the functions of the module, such as random.randint()",
    "temporalio.upsert_search_attributes": (
        "belongs to Temporal. Write stage('…') for a status that searches find, and @workflow(searchable=…) for inputs"
    ),
    "builtins.input": "reads from a terminal, and a run has none. Use ask() with a form",
    **dict.fromkeys(("builtins.setattr", "builtins.vars"), _REFLECTION),
    **dict.fromkeys(("builtins.hash", "builtins.id"), "differs between processes. Use hashlib"),
    "builtins.super": "is not supported. Name the base class: `Base.method(self)`",
    "datetime.today": NEEDS_ZONE,
    "os.getenv": READS_ENVIRONMENT,
    "asyncio.wait": _WAIT,
    **dict.fromkeys(("asyncio.timeout", "asyncio.TaskGroup"), "must be used in an `async with` statement"),
    "itertools.count": "is not supported. Write `while True:` with a counter, or use enumerate()",
    "itertools.cycle": "is not supported. Write `items[number % len(items)]` with a counter",
    **dict.fromkeys(("konik.Event", "konik.WorkflowEvent", "konik.Limit", "konik.Rate"), _DEFINITION),
    "konik.Calendar": _DEFINITION,
    "functools.partial": "is not supported. Write a lambda or a helper function",
    "konik.parallel": "must be used as `with parallel():`, or be the iterable of a `for` loop or comprehension",
    "konik.timeout": "must be used in a `with` statement",
    "konik.interrupt": "must decorate a function inside the workflow",
}
_BY_PACKAGE = {
    **dict.fromkeys("requests httpx aiohttp boto3 botocore psycopg sqlalchemy redis".split(), _IO_LIBRARY),
    **dict.fromkeys(_LOGGING, ONLY_LOG_CALLS),
    "temporalio": "belongs to Temporal. See docs/guides/from-temporal.md",
    "pydantic": _VALIDATES,
}


def _package_of(called: Any) -> str:
    receiver = getattr(called, "__self__", None)
    owner = receiver if isinstance(receiver, type) else type(receiver)
    return str(getattr(called, "__module__", None) or owner.__module__).partition(".")[0]


def instead_of_block(manager: Any) -> str:
    """What replaces a `with` statement. `manager` is the function that it calls, or the class of its object."""
    if _package_of(manager) in _LOGGING:
        return "To add fields to log lines, write `log = logger.bind(order=…)`"
    if _package_of(manager) == "_thread" or manager is asyncio.Lock:
        return _LOCK
    if _package_of(manager) == "concurrent":
        return _FAN_OUT
    return "Use try/finally, or do this in a @task"


def refusal_of(called: Any, spelled: str) -> str:
    """The message for a call that is not supported. `spelled` is the function as the source names it."""
    if isinstance(called, TaskStart | RepeatedTask):
        return ONLY_FOR_STARTS
    if not callable(called):
        return f"{spelled} is not callable. Remove the parentheses"
    package = _package_of(called)
    reason = _BY_NAME.get(f"{package}.{getattr(called, '__name__', '')}") or _BY_PACKAGE.get(package)
    if reason is None and isinstance(called, type) and package != "builtins":
        reason = _NOT_DATA
    return f"{spelled}() {reason or _NOT_BUILT_IN}"
