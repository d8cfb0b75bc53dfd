"""A workflow computes with the paths of `pathlib` as CPython does, and sends and receives them."""

import random
from copy import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.values.codec import containers, models
from konik.statemachine.programs import meter
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.python import module_of, same_as_python

PROGRAM = """
import copy, json, logging, os
from dataclasses import asdict, dataclass
from pathlib import Path, PurePath, PurePosixPath
from pydantic import BaseModel
from konik.sdk import sleep, task, workflow

ROOT = Path("/srv/media")

@dataclass(frozen=True)
class Document:
    number: int
    folder: Path = ROOT

    @property
    def file(self):
        return self.folder / f"{self.number:03}.pdf"

class Upload(BaseModel):
    path: Path
    copies: list[Path] = []
    preview: Path | None = None
    sizes: dict[str, Path] = {}

@task
def download(name: str) -> Path:
    return Path("/tmp") / name

@task
def keep(path: Path, other: Path | int | None) -> str:
    return repr((path, other))

@task
def listed(upload: Upload) -> Upload:
    return Upload(path=upload.path, copies=[upload.path.with_suffix(".bak")], preview="small.png")

@task
def echo(upload: Upload) -> Upload:
    return upload

@task
def sizes(paths: set[Path]) -> dict[Path, int]:
    return {path: len(path.name) for path in sorted(paths)}

def computed(a, b):
    try:
        return repr(EXPRESSION)
    except (TypeError, ValueError) as error:
        return f"{type(error).__name__}: {error}"

@workflow
def flow(pairs: list[tuple[str, str]]) -> list[str]:
    return [computed(a, b) for a, b in pairs]
"""


def flow_of(expression):
    return module_of(PROGRAM.replace("EXPRESSION", expression)).flow


def random_pairs(seed):
    generator = random.Random(seed)
    pieces = ["a", "a", 'é"\n', "-", ".", ".", "/", "/", ".gz"]
    texts = ["".join(generator.choices(pieces, k=generator.randrange(6))) for _ in range(60)]
    return [(text, generator.choice([text[:2], generator.choice(texts)])) for text in texts * 2]


@pytest.mark.parametrize(
    "expression",
    [
        "[Path(a) / b, a / PurePosixPath(b), ROOT / a / Path(b), Path(a, b), PurePath(a).joinpath(b, 'c'), Path()]",
        "[(p := Path(a)).name, p.stem, p.suffix, p.suffixes, p.parent, p.parts, list(p.parents), p.is_absolute()]",
        "[str(p := Path(a)), p.as_posix(), f'{p}/{p!r}', '%s' % p, bool(p), json.dumps([p], default=str)]",
        "[(p := Path(a)) == (q := PurePath(b)), p != a, p < q, p in {q}, p in [b, q], q in p.parents, max(p, q)]",
        "[isinstance(x, Path) + isinstance(x, str | os.PathLike) for x in (Path(a), PurePath(a), a, None)]",
        "[os.fspath(p := Path(a)), os.path.join(p, ROOT, Path(b)), os.path.splitext(p), os.path.basename(p)]",
        "Path(a).with_name(b)",
        "Path(a).with_stem(b)",
        "Path(a).with_suffix(b)",
        "[Path(a).is_relative_to(b), Path(a).relative_to(Path(b))]",
        "Path(a or None)",
        "Path(a) + b",
        "a + Path(b)",
        "json.dumps({'file': Path(a)})",
        "json.dumps(Path(a), default=str)",
    ],
)
def test_an_operation_gives_the_result_of_python(expression):
    same_as_python(flow_of(expression), random_pairs(expression))


@pytest.mark.parametrize(
    "expression",
    [
        "[(path := download(a)).suffix, keep(path.parent / b, path), keep(ROOT, 1), path == Path('/tmp', a)]",
        "[keep(Document(len(a)).file, None), asdict(Document(1, Path(a))), {Document(1), copy.deepcopy(Document(1))}]",
        "[upload := listed(Upload(path=a)), upload.copies[0].name, upload.preview.stem, Upload(path=ROOT)]",
        "[upload := echo(Upload(path=a, sizes={'big': a})), upload.sizes['big'].name, list(upload.sizes)]",
        "[found := sizes({Path(a), ROOT / b}), found[Path(a)], sorted(found)]",
        "[ROOT.as_uri(), ROOT.name, logging.info('%s', ROOT / a), print(ROOT)]",
    ],
)
def test_a_path_goes_to_tasks_and_comes_from_them(expression):
    same_as_python(flow_of(expression), [("in/scan.pdf", "b")])


@pytest.mark.parametrize("use", ["exists()", "read_text()", "resolve()", "replace(b)", "copy(b)", "drive", "cwd()"])
def test_a_member_that_needs_the_machine_is_refused(use):
    with pytest.raises(WorkflowSyntaxError, match="into a @task"):
        flow_of(f"(ROOT / a).{use}").compile()


NAMESAKE = """
from konik.sdk import convert, task, workflow

class Path:
    def __init__(self, route):
        self.route = route

convert(Path, str, write=lambda path: path.route, read=Path)

@task
def plan() -> Path:
    return Path("a//b/")

@task
def follow(path: Path) -> str:
    return path.route

@workflow
def flow() -> str:
    return RESULT
"""


def test_a_converted_class_of_the_same_name_is_no_path():
    passing = module_of(NAMESAKE.replace("RESULT", "follow(plan())")).flow
    assert Cluster(passing).start(passing).result == "a//b/"
    with pytest.raises(WorkflowSyntaxError, match="can only pass a Path on"):
        module_of(NAMESAKE.replace("RESULT", "str(plan())")).flow.compile()
    flow = module_of(NAMESAKE.replace("RESULT", "str(dict(a=plan(), b=1).get('a'))")).flow
    cluster = Cluster(flow)
    cluster.start(flow)
    (incident,) = cluster.incidents()
    assert "computing with a custom Path object" in incident.error


WAITING = """
@workflow
def waiting(upload: Upload, paths: set[Path]) -> str:
    path = download("a.pdf")
    sleep(60)
    listed(upload)
    sizes(paths)
    return RESULT
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("result", "expected"),
    [("keep(path, None)", "(PosixPath('/tmp/a.pdf'), None)"), ("path.stem + upload.copies[0].name", "ac")],
)
def test_a_run_that_could_only_pass_its_paths_on_is_migrated(result, expected):
    source = PROGRAM + WAITING
    with sdk_of_any_version("8"), patch.object(containers, "PATHS", ()), patch.object(models, "OF_PATHS", ()):
        old = module_of(source.replace("RESULT", "keep(path, None)"))
        cluster = cluster_of_version(8)
        cluster.deploy(old.waiting)
        run = cluster.start(old.waiting, old.Upload(path="b", copies=["c"]), {Path("d")})
    activate(cluster, 9)
    cluster.deploy(module_of(source.replace("RESULT", result)).waiting, migrate=True)
    cluster.skip(timedelta(minutes=1))
    assert run.result == expected


def test_a_path_has_the_length_limit_of_a_string(monkeypatch):
    monkeypatch.setattr(meter, "LARGE", replace(meter.LARGE, text=100_000))
    flow = flow_of("Path(a * 60_000, b * 60_000).is_absolute()")
    cluster = Cluster(flow)
    cluster.start(flow, [("a", "b")])
    (incident,) = cluster.incidents()
    assert "limit of 100,000" in incident.error
