"""Programs of users pass strict type checking, and it finds what would be refused when they run."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.samples import fuzzed

ROOT = Path(__file__).parents[2]

RIGHT = """
from datetime import timedelta
from uuid import uuid4

from konik.sdk import AlreadyExists, Client, LHErrorType, LHStatus, TaskContext, ThreadBuilder, Worker, Workflow, task


@task
def charge(customer: str, amount: float) -> float:
    return amount


@task(name="tell")
async def notify(text: str, context: TaskContext) -> None: ...


def order(wf: ThreadBuilder) -> None:
    customer, amount = wf.declare_str("customer").required(), wf.declare_double("amount", 1.5)
    charged = wf.execute("charge", customer, amount * 2 / 3, timeout_seconds=timedelta(minutes=1))
    wf.handle_error(charged, lambda handler: handler.fail("unpaid", "not paid"), LHErrorType.TIMEOUT)
    wf.do_if((amount > 3) & (customer != "Ada"), lambda body: amount.assign(charged)).do_else(
        lambda body: body.execute("tell", body.format("{} has paid", customer))
    )
    wf.complete(charged)


async def main() -> bool:
    async with Client("localhost:2023", timeout_s=timedelta(seconds=5)) as client:
        await Worker(client, [charge, notify]).register()
        await Workflow("order", order).register(client)
        try:
            run = await client.run_wf("order", {"customer": "Ada"}, id=uuid4())
        except AlreadyExists as error:
            print(error.message)
            return False
        return run.status == LHStatus.COMPLETED and charge("Ada", 3.0) > 1
"""

WRONG = """
from konik.sdk import ThreadBuilder


def program(wf: ThreadBuilder) -> None:
    x = wf.declare_int("x")
    len(x)  # wrong
    int(x)  # wrong
    x["a"]  # wrong
    x.customer = 3  # wrong
    print(3 in x)  # wrong
    print([item for item in x])  # wrong
    wf.do_if(x is None, lambda wf: None)  # wrong
    wf.do_if(x == 3, wf.execute("a"))  # wrong
    x += 1  # wrong
"""

UNTYPED = 'Stub file not found for "littlehorse'
"""LittleHorse's client, which one example uses, says nothing about its types."""

RENAMED = "Use `ge` instead of `min` and `le` instead of `max`."
"""The oldest Typer that pyproject.toml allows has only the old names."""


@pytest.mark.slow
def test_users_may_check_their_programs_strictly(tmp_path: Path) -> None:
    (tmp_path / "right.py").write_text(RIGHT)
    (tmp_path / "wrong.py").write_text(WRONG)
    mypy = [sys.executable, "-m", "mypy", f"{tmp_path}/right.py", f"{tmp_path}/wrong.py"]
    said = subprocess.run(mypy, cwd=ROOT, capture_output=True, text=True).stdout
    found = {(Path(file).name, int(line)) for file, line in re.findall(r"^(.+?):(\d+): error:", said, re.MULTILINE)}
    wrong = {number for number, line in enumerate(WRONG.splitlines(), start=1) if line.endswith("# wrong")}
    assert found == {("wrong.py", number) for number in wrong}, said


@pytest.mark.slow
@pytest.mark.parametrize("names", [[], *fuzzed(["sdk", "testing"])], ids=["examples", "packages"])
def test_what_users_import_and_copy_passes_pyright_too(names: list[str], tmp_path: Path) -> None:
    packages = [ROOT / ".mypy" / "konik" / name for name in names]
    examples = [
        ROOT / "examples" / name
        for name in ("chat", "claims", "littlehorse", "orders", "quickstart", "services", "workflows")
    ]
    configuration = {
        "include": [str(each) for each in (*packages, *examples)],
        "extraPaths": [str(each) for each in (ROOT, ROOT / ".mypy", *examples)],
        "typeCheckingMode": "strict",
        "pythonVersion": "3.15",
    }
    (tmp_path / "pyrightconfig.json").write_text(json.dumps(configuration))
    pyright = [sys.executable, "-m", "basedpyright", "--pythonpath", sys.executable, "--outputjson"]
    said = json.loads(subprocess.run(pyright, cwd=tmp_path, capture_output=True, text=True).stdout)
    found = [f"{x['file']}:{x['range']['start']['line'] + 1}: {x['message']}" for x in said["generalDiagnostics"]]
    unexpected = [each for each in found if UNTYPED not in each and RENAMED not in each]
    assert not unexpected, "\n".join(unexpected)
    assert said["summary"]["filesAnalyzed"] >= sum(len([*each.rglob("*.py")]) for each in (*packages, *examples))
