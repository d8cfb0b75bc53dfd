"""What is shipped is what is in the tree."""

import re
import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path

ROOT = Path(__file__).parents[2]
ROOMS = ("api", "httpclient", "objectstore", "statemachine", "cluster", "sdk", "server", "bench", "testing")


def configuration() -> dict[str, object]:
    return tomllib.loads((ROOT / "pyproject.toml").read_text())


def packages_in_the_tree() -> set[str]:
    found = set()
    for room in ROOMS:
        for init in (ROOT / room).rglob("__init__.py"):
            found.add("konik." + ".".join(init.parent.relative_to(ROOT).parts))
    return found


def test_the_package_list_names_every_folder_with_code() -> None:
    listed = configuration()["tool"]["setuptools"]["packages"]  # type: ignore[index]
    assert set(listed) == {"konik", *packages_in_the_tree()}
    assert len(listed) == len(set(listed))


def test_every_folder_with_code_is_a_package() -> None:
    for room in ROOMS:
        for file in (ROOT / room).rglob("*.py"):
            assert (file.parent / "__init__.py").exists(), f"{file.parent} has no __init__.py"


def test_every_room_ships_its_types() -> None:
    for room in ROOMS:
        assert (ROOT / room / "py.typed").exists()


def test_importing_the_contract_runs_nothing_else() -> None:
    assert (ROOT / "api" / "__init__.py").read_text() == ""
    assert (ROOT / "api" / "pb" / "__init__.py").read_text() == ""
    code = (
        "import sys; import konik.api.pb.service_pb2; "
        "print([name for name in sys.modules if name.startswith('konik.') and not name.startswith('konik.api')])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


def test_no_module_is_imported_under_its_bare_name() -> None:
    bare_import = re.compile(rf"^(?:import|from) (?:{'|'.join(ROOMS)}).*", re.MULTILINE)
    for room in ROOMS:
        for file in (ROOT / room).rglob("*.py"):
            assert bare_import.findall(file.read_text()) == [], file


def test_the_plugin_for_pytest_costs_nobody_anything_who_does_not_use_it() -> None:
    code = (
        "import sys; import konik.testing.plugin; "
        "print([name for name in sys.modules if name.startswith(('konik.sdk', 'konik.statemachine', 'grpc'))])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


def test_the_package_runs_as_a_module(tmp_path: Path) -> None:
    shown = subprocess.check_output([sys.executable, "-m", "konik", "--version"], cwd=tmp_path, text=True)
    assert shown.strip() == metadata.version("konik")
