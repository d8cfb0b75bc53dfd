"""Real generated clients run the recipes of docs/guides/http.md, and keep the members of unions and the defaults."""

import shlex
import shutil
import subprocess
from importlib import import_module
from pathlib import Path

import pytest
import requests

from konik.sdk import SyncClient
from tests import programs
from tests.processes.documents import code_of_http_guide
from tests.processes.example_builds import EXAMPLE, UNOPTIMISED
from tests.processes.other_languages.callers.ledger import assess, book
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

CALLERS = Path(__file__).parent / "other_languages" / "callers"
GENERATOR = "org.openapitools:openapi-generator-cli:7.27.0"
OAPI_CODEGEN = "github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0"
QUIETLY = ("--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund")
EXPECTED = ["39.80", "rejected", "Refund ['new'] post"]


@pytest.fixture(scope="module")
def address(tmp_path_factory):
    folder = tmp_path_factory.mktemp("node")
    (folder / "quotes_for_clients.py").write_text(code_of_http_guide("python"))
    with pytest.MonkeyPatch.context() as patch, Cluster(folder, 1, http_files=str(folder / "objects")) as cluster:
        patch.syspath_prepend(folder)
        with SyncClient(cluster.bootstrap().addresses) as client:
            client.deploy(import_module("quotes_for_clients").quote, book, assess)
        yield next(iter(cluster.http.values()))


@pytest.fixture
def run(address, tmp_path, monkeypatch):
    for name, value in (UNOPTIMISED | {"REDOCLY_TELEMETRY": "off", "REDOCLY_SUPPRESS_UPDATE_NOTICE": "true"}).items():
        monkeypatch.setenv(name, value)
    (tmp_path / "openapi.json").write_text(requests.get(f"http://{address}/openapi.json").text)

    def output(program, *arguments):
        return subprocess.check_output([programs.require(program), *arguments], cwd=tmp_path, text=True)

    return output


def write_caller(name, language, address, folder):
    text = (CALLERS / name).read_text().replace("// The guide's recipe", code_of_http_guide(language))
    (folder / name).write_text(text.replace("localhost:4023", address))


def command(start):
    return next(shlex.split(line)[1:] for line in code_of_http_guide("text").splitlines() if line.startswith(start))


@pytest.mark.fuzz(minutes=1)
def test_java(run, address, tmp_path):
    run("mvn", "-q", "-B", "dependency:copy", f"-Dartifact={GENERATOR}", "-DoutputDirectory=.", "-Dmdep.stripVersion")
    run("java", "-jar", "openapi-generator-cli.jar", *command("openapi-generator-cli"))
    run("mvn", "-q", "-B", "-f", "konik", "dependency:build-classpath", "-Dmdep.outputFile=../classpath")
    write_caller("Caller.java", "java", address, sources := tmp_path / "konik/src/main/java")
    jars, javac = (tmp_path / "classpath").read_text(), ("-m", "jdk.compiler/com.sun.tools.javac.Main")
    run("java", *javac, "-nowarn", "-cp", jars, "-sourcepath", sources, "-d", "classes", sources / "Caller.java")
    assert run("java", "-cp", f"classes:{jars}", "Caller").splitlines() == EXPECTED


@pytest.mark.fuzz(minutes=1)
def test_go(run, address, tmp_path):
    (tmp_path / "oapi.yaml").write_text(code_of_http_guide("yaml"))
    write_caller("main.go", "go", address, tmp_path)
    run("go", "mod", "init", "caller")
    run("go", "run", OAPI_CODEGEN, *command("oapi-codegen"))
    run("go", "mod", "tidy")
    assert run("go", "run", ".").splitlines() == EXPECTED


def test_typescript(run, address, tmp_path):
    for name in ("package.json", "package-lock.json", "tsconfig.json"):
        shutil.copy(EXAMPLE / "storefront" / name, tmp_path)
    write_caller("storefront.ts", "typescript", address, tmp_path)
    (tmp_path / "worker.ts").touch()
    (tmp_path / "kitchen.png").write_bytes(photo := b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 1000)
    run("npm", "ci", *QUIETLY)
    for tool in "openapi-typescript openapi.json -o konik.d.ts", "tsc":
        run("node", *f"node_modules/.bin/{tool}".split())
    assert run("node", "build/storefront.js").splitlines() == EXPECTED
    file = requests.get(f"http://{address}/v1/runs/claim-1?wait=30").json()["result"]
    fetched = requests.get(f"http://{address}/v1/runs/claim-1/files/{file['content']['$stored'].rpartition('/')[2]}")
    assert (file["media_type"], fetched.content) == ("image/png", photo)


@pytest.mark.fuzz(minutes=1)
def test_the_document_passes_the_lint(run):
    run("npm", "install", "--prefix", ".", *QUIETLY, "@redocly/cli@2")
    run("node", "node_modules/.bin/redocly", "lint", "openapi.json")
