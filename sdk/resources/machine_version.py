"""What a cluster's version supports: its features, and the language versions of its workflows.

An older cluster would silently drop the fields that it does not know, so clients check first.
"""

import json
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.overview_pb2 import MachineVersion
from konik.sdk.errors import KonikError, Unimplemented, WorkflowError

if TYPE_CHECKING:
    from konik.sdk.transport.interfaces import Caller

PROGRAMS: Final = 2
"""The first version of the state machine that runs programs, and the language version of a module that states none."""

REPAIRS: Final = 3
"""The first version of the state machine that holds failures and repairs runs."""

PERMITS: Final = 3
"""The first version of the state machine that has limits and named queues."""

HEADERS: Final = 3
"""The first version of the state machine that passes headers to tasks."""

CHANGE_FEED: Final = 3
"""The first version of the state machine that has subscriptions."""

CANCELLED_JOBS: Final = 4
"""The first version of the state machine that cancels bulk jobs."""

SWITCHES: Final = 4
"""The first version of the state machine whose runs switch to new code at the next round of a loop."""

NAMED_FORMS: Final = 4
"""The first version of the state machine that refuses another answer to a form that has ended."""

DECLARATIONS: Final = 4
"""The first language version whose SDK takes a workflow with an empty body for a declaration."""

STRICT_RATES: Final = 4
"""The first version of the state machine that has strict rates."""

TASK_PERMITS: Final = 4
"""The first version of the state machine that grants permits inside an attempt."""

FEED_FILTERS: Final = 4
"""The first version of the state machine whose subscriptions select workflows and statuses."""

STARTS: Final = 4
"""The first version of the state machine that has delayed starts, batches of starts, and intervals."""

STANDALONE_TASKS: Final = 4
"""The first version of the state machine that starts a task without a workflow."""

OPTIONAL_LOCKS: Final = 5
"""The first version of the state machine in which a limit of one can be declared as no lock."""

RETENTION_RULES: Final = 5
"""The first version of the state machine in which a job, a workflow and a tenant can be given a retention."""

PARTIAL_PAUSES: Final = 5
"""The first version of the state machine in which a limit's pause can be told to leave out the overridden keys."""

JOB_OPTIONS: Final = 5
"""The first version of the state machine that has `expires`, `unless_waiting`, and task parameters of any type."""

CALL_STATES: Final = 5
"""The first version of the state machine that counts calls by their queue and state, and pauses queues."""

SHARED_POLLS: Final = 5
"""The first version of the state machine in which one poll asks for several tasks."""

JOB_DEPLOYS: Final = 5
"""The first version of the state machine that keeps a job from workers with an incompatible signature."""

FORM_OPTIONS: Final = 6
"""The first version of the state machine whose forms have titles, rules, notifications and escalations."""

DECLARED_RESULTS: Final = 6
"""The first version of the state machine that checks the results of declared tasks."""

RUN_ACTIONS: Final = 6
"""The first version of the state machine that records who acts on a run."""

MATCHED_TIMES: Final = 6
"""The first version of the state machine that has `match_times`."""

KILLS: Final = 6
"""The first version of the state machine whose terminations can kill running attempts."""

BACKUP_REPORTS: Final = 6
"""The first version of the state machine whose nodes count a backup only when it is reported."""

STRICT_WORKFLOWS: Final = 7
"""The first version of the state machine that has `@workflow(strict=True)` and `needs_receiver`."""
STRICT: Final = "@workflow(strict=True)"
"""That option among the `needs` of a compiled workflow."""

CALENDARS: Final = 7
"""A schedule can have a start, an end, a phase, a jitter and skipped days."""

CASES: Final = 7
"""The first version of the state machine that has stages, `Masked`, `Fixed()`, `Words` and the role `lead`."""

LANGUAGE: Final = 8
"""The newest language version. A language version has the number of the state machine that introduced it."""

_RELEASES: Final = {2: "0.2.0", 3: "0.3.0", 4: "0.4.0", 5: "0.5.0", 6: "0.6.0", 7: "0.7.0", 8: "0.8.0"}

LANGUAGE_FUNCTION, _STATEMENT = "%language", "language version (needs Konik 0.3.0)"
"""How a module states its language version. `statemachine/programs/language.py` has the reasons."""

EXCEPTIONS: Final = "exceptions"
"""The key of a module that has the paths of its exception classes."""

LOCALS: Final = "locals"
"""The key of a module that has the types of the workflow's variables."""

ZONES: Final = "zones"
"""The key of a module that has the rules of its time zones."""

MASKS: Final = "masks"
"""The key of a module that says where its masks originate."""

RESTARTS: Final = "restarts"
"""The key of a module that has digests of the code that computes the arguments of `restart`."""

FACTORIES: Final = "factories"
"""The key of a module that has digests of the default factories that cannot be compiled.

They cover the source text, and count only against a version that lacks `FACTORY_SYNTAX`, such as one of release 0.4.0.
"""

FACTORY_SYNTAX: Final = "factory_syntax"
"""The key of a module that has digests of the syntax trees of those factories."""

LIMITS: Final = "limits"
"""The key of a module that has the settings of the limits that it declares."""

_SINCE: Final = {
    EXCEPTIONS: 3,
    LOCALS: 3,
    ZONES: 3,
    MASKS: 4,
    RESTARTS: 4,
    FACTORIES: 4,
    LIMITS: 4,
    FACTORY_SYNTAX: 5,
    "notes": 5,  # Importing `api/programs/notes.py` would slow down the import of every workflow.
}
"""The first language version that has each of these keys."""

_ACTIVATION_WAIT_S, _POLL_S = 10.0, 0.05
"""The leader raises the version shortly after a cluster starts, or after its last node is upgraded."""

_UPGRADE_POLL_S_MAX = 30.0

_ACTIVE: "WeakKeyDictionary[Caller, int]" = WeakKeyDictionary()
"""The version that each client has last seen. A cluster's version never decreases."""


async def require_version(client: "Caller", feature: str, alternative: str = "", *, needed: int = PROGRAMS) -> None:
    """Raises WorkflowError if the cluster is too old for the feature, which the message names as its subject."""
    deadline = client.clock.monotonic() + _ACTIVATION_WAIT_S
    needs = f"{feature} needs Konik {_RELEASES[needed]} or later"
    while _ACTIVE.get(client, 0) < needed:
        try:
            version = await _ask(client)
        except Unimplemented:
            raise WorkflowError(
                f"{needs}, and the server is older, or is LittleHorse. Upgrade the cluster{alternative}"
            ) from None
        if version.active >= needed:
            return
        if version.supported < needed or client.clock.monotonic() >= deadline:
            raise WorkflowError(
                f"{needs} on every node, and the cluster still runs version {version.active} of the state machine. "
                "Finish the upgrade; `konik status` shows the nodes"
            )
        await client.clock.sleep(_POLL_S)


async def require_types(client: "Caller", task: PutTaskDefRequest) -> None:
    """Raises WorkflowError if the cluster would register a type that `is_any` as a JSON object."""
    if task.return_type.return_type.is_any or any(each.type_def.is_any for each in task.input_vars):
        feature = f"the task {task.name}, which has an untyped parameter or a union such as `str | dict`,"
        await require_version(client, feature, ", or declare a single type", needed=JOB_OPTIONS)


async def require_history(client: "Caller", reason: str) -> None:
    """Raises WorkflowError if a reason is given, and the cluster has no history to record it in."""
    if reason:
        await require_version(client, "a reason", ", or give no reason", needed=RUN_ACTIONS)


async def has_version(client: "Caller", needed: int) -> bool:
    """Returns whether the version is active, without waiting for it. Raises Unimplemented for LittleHorse and 0.1."""
    return _ACTIVE.get(client, 0) >= needed or (await _ask(client)).active >= needed


async def await_version(client: "Caller", needed: int) -> bool:
    """Waits until the version is active, however long an upgrade takes. Returns False for LittleHorse and 0.1."""
    pause_s = _POLL_S
    while True:
        try:
            if await has_version(client, needed):
                return True
        except KonikError as error:
            if isinstance(error, Unimplemented):
                return False
        await client.clock.sleep(pause_s)
        pause_s = min(2 * pause_s, _UPGRADE_POLL_S_MAX)


async def active_language(client: "Caller") -> int:
    """Returns the newest language version that both this SDK and a cluster with programs have."""
    if _ACTIVE.get(client, 0) < LANGUAGE:
        await _ask(client)
    return min(_ACTIVE[client], LANGUAGE)


async def _ask(client: "Caller") -> MachineVersion:
    version = await client.call("GetMachineVersion", Empty(), MachineVersion)
    _ACTIVE[client] = max(version.active, _ACTIVE.get(client, 0))
    return version


def language_of(module: str) -> int:
    """Returns the language version of `WfSpec.module`."""
    match json.loads(module or "{}").get("functions", {}).get(LANGUAGE_FUNCTION):
        case {"body": [[kind, int(language)]]} if kind == _STATEMENT:
            return language
        case _:
            return PROGRAMS


def with_language(module: str, language: int) -> str:
    """Returns the module with another language version. For the first one, the text is that of release 0.2.0."""
    document = {key: part for key, part in json.loads(module).items() if _SINCE.get(key, 0) <= language}
    functions = document.setdefault("functions", {})
    functions.pop(LANGUAGE_FUNCTION, None)
    if language != PROGRAMS:
        functions[LANGUAGE_FUNCTION] = {"parameters": [], "body": [[_STATEMENT, language]]}
    return json.dumps(document, separators=(",", ":"))
