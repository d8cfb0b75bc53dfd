import ast
import inspect
import subprocess
import sys

import pytest

import konik.sdk
import konik.sdk.builder
import konik.sdk.model

TOOLS = {"TYPE_CHECKING", "LazyImportType"}

HEAVY = (
    "asyncio",
    "grpc",
    "konik.sdk.compiler",
    "konik.sdk.builder",
    "urllib.request",
    "wsgiref",
    "prometheus_client",
    "typer",
    "rich",
    "pydantic",
    "attr",
    "msgspec",
)


def printed(program: str) -> str:
    return subprocess.check_output([sys.executable, "-c", program], text=True)


def test_a_program_that_defines_workflows_starts_without_the_rest() -> None:
    program = "import sys; from konik.sdk import Event, Limit, Run, Schedule, Stored, task, workflow"
    assert printed(f"{program}; print([name for name in {HEAVY} if name in sys.modules])") == "[]\n"


def test_type_checkers_see_the_names_that_are_imported_on_first_use() -> None:
    names = [name for each in ast.parse(inspect.getsource(konik.sdk)).body for name in getattr(each, "names", ())]
    assert sorted(name.asname for name in names if name.asname == name.name) == konik.sdk.__all__


def test_names_and_their_modules_are_attributes_before_their_first_use() -> None:
    program = "import konik.sdk as sdk; print(set(sdk.__all__) - set(dir(sdk)), sdk.model.LHStatus is sdk.LHStatus)"
    assert printed(program) == "set() True\n"


@pytest.mark.slow
def test_a_workflow_may_be_the_first_to_use_a_name(tmp_path) -> None:
    (file := tmp_path / "flows.py").write_text(
        "import datetime, konik.sdk\n"
        "@konik.sdk.workflow\n"
        "def nap() -> str:\n"
        "    konik.sdk.sleep(datetime.timedelta(1))\n"
        "    return konik.sdk.run_id()\n"
        "print(nap.compile().name)\n"
    )
    assert subprocess.check_output([sys.executable, file], text=True) == "nap\n"


def test_all_lists_every_public_name_and_nothing_else() -> None:
    for package in (konik.sdk, konik.sdk.builder):
        public = {
            name for name, value in vars(package).items() if not name.startswith("_") and not inspect.ismodule(value)
        }
        assert public - TOOLS <= set(package.__all__)
        assert all(hasattr(package, name) for name in package.__all__)  # some are imported when they are asked for
        assert list(package.__all__) == sorted(package.__all__)


def test_everything_public_is_explained() -> None:
    for package in (konik.sdk, konik.sdk.builder):
        for name in package.__all__:
            found = getattr(package, name)
            if name in konik.sdk.model.__all__:
                assert f"`{name}`: " in str(inspect.getdoc(konik.sdk.model))
            elif name != "ThreadFunction":  # a type alias, explained by ThreadBuilder
                assert found.__doc__, name
            for member, value in vars(found).items() if inspect.isclass(found) else ():
                if not member.startswith("_") and (inspect.isroutine(value) or isinstance(value, property)):
                    assert value.__doc__, f"{name}.{member}"
