"""Each command works with only its required arguments.

In a line, `;` follows a command that prepares the next. `+` precedes arguments of which the command needs one of
several, and `{…}` is a name of `values.py`.
"""

import json
import os
import re
import subprocess
import sys
from contextlib import ExitStack

import pytest
from typer.testing import CliRunner

from konik.sdk.cli.main import app
from tests.plain_calls import application
from tests.plain_calls.scope import Scope
from tests.plain_calls.values import VALUES
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.partitioned import PartitionedCluster
from tests.unit.sdk.cli.command_tree import COMMANDS
from tests.unit.sdk.cli.terminal import connect

SECRET = "whsec_" + 32 * "A"

NAMES = {
    "app": repr(application.__name__),
    "cluster": "testing.Cluster(*registered)",
    "form": "cluster.forms(started)[0].id",
    "finished": "sdk.wf_run_id_text(cluster.start(done).id)",
    "held": "sdk.wf_run_id_text(cluster.start(fails).id)",
    "group": "incident.id",
    "body": "[(file := fixture('tmp_path') / 'body.json').write_text('{\"id\": 1}'), file][1]",
    "job": "[cluster.abort_incident(incident), SyncClient.bulk_jobs()[0].id][1]",
    "schedule": "[scheduled.id, cluster.skip(5 * MINUTE)][0]",
    "fixed_group": "[group, cluster.deploy(sdk.workflow(name='fails')(fixed))][0]",
    "changed": "[cluster.deploy(sdk.workflow(name='done')(waits.function), force=True), 'done'][1]",
}

NEEDED_FOR = {
    application.done: "done finished schedule changed",
    application.waits: "waits run form one crm told",
    application.listens: "send",
    application.fails: "held group job",
}
"""A workflow is registered for the lines that have one of these words."""

IN_THE_KIT = """
version
new shop
graph {app}:done
schema {app}:done
deploy {app}
migrate waits
rollback {changed}
undeploy done
adopt {app}
start done
result {finished}
variables {run}
send nudged k
interrupt {run} nudged
request {run} asked
answer {form}
assign {form} + --user ada
list
find {run}
steps waits
events {finished} told
show {run}
record {finished} run.json
abort {run}
terminate {run}
pause {run}
pause {run}; resume + {run}
rescue {held}
fail {held}
set {run} total=2
rewind {run} --to one
rerun {finished}
erase {finished}
delete {finished}
get taskDef one
search taskDef
count taskRun + one
call Whoami
bulk list
bulk cancel {job}
bulk delete done --status completed --until 2100-01-01
retention list
retention set --keep 30d + done
retention set --keep 30d done; retention reset + done
retention set --keep 30d done; retention apply
role grant reviewer + --group sales
role grant reviewer --group sales; get principal /sales; role revoke reviewer + --group sales
role list
form list
form show {form}
form claim {form}
form claim {form}; form release {form}
form save {form} + agrees=no
form comment {form} text
form claim {form}; form move ada
answer {form}; form answers
answer {form}; form export
show {held}; incidents list
incidents runs {group}
incidents rescue {group}
incidents abort {group}
incidents fail {group}
incidents set {group} total=2
incidents rewind {group} --to one
incidents migrate {fixed_group}
limit list
limit show crm
limit set crm + --concurrent 1
call PutLimit name=unused settings.concurrent=1; limit delete unused
subscription list
subscription set all
subscription set all; subscription delete all
webhook list
webhook send {webhook.name} {body}
webhook delete {webhook.name}
queue list
queue pause + one
queue resume + one
queue abort + one
queue move --to other + one
schedule start done @daily
schedule list
schedule show {schedule}
schedule pause {schedule}
schedule resume {schedule}
schedule trigger {schedule}
schedule backfill {schedule} 1970-01-01T00:18:00Z
schedule cancel-backfill {schedule}
schedule refresh
schedule delete {schedule}
backups keygen backup.key
init a=node.example.org
certs node a=node.example.org
certs client ada
""".strip().splitlines()

WITH_NODES = """
status
health
audit
compact
rebalance
member list
leader transfer
partition replicas
backup one.backup
backups take backups
backups list backups
backups fetch backups two.backup
backups verify one.backup
backups forget
objects accept
objects take-over
partition split 0
member add node-4
member remove node-4
restore one.backup
recover
check
administrator ada
""".strip().splitlines()
"""They run in this order on one cluster. The node's commands get the settings of another one as variables."""

UNTIL_STOPPED = {
    "worker {app}": "working on",
    "tail": "done",
    "objects collect": "Objects kept",
    "export webhook all http://127.0.0.1:{port}": "exporting the subscription",
    "server": "new leader",
}
"""Each has a text that shows that it works."""

NOT_RUN = {
    "bench": "each takes minutes",
    "dev": "its default ports may be in use; tests/processes/test_readme.py checks its defaults",
    "certs secrets": "it needs Kubernetes; tests/kubernetes/test_values.py parses the chart's call",
    "export kafka": "it needs brokers, as in tests/integrations/export/",
    "partition recover": "it needs a lost partition, as in tests/operations/test_lost_partition.py",
}


def test_every_command_has_a_line_with_only_its_required_arguments():
    plain = set()
    for line in [*IN_THE_KIT, *WITH_NODES, *UNTIL_STOPPED]:
        words = line.rpartition("; ")[2].partition(" + ")[0].split()
        path = next(path for path in COMMANDS if list(path) == words[: len(path)])
        required = [option.opts[0] for option in COMMANDS[path].params if option.required]
        assert {word for word in words if word.startswith("--")} <= set(required), line
        assert len([word for word in words[len(path) :] if not word.startswith("--")]) == len(required), line
        plain.add(path)
    assert [path for path in COMMANDS.keys() - plain if not NOT_RUN.keys() & {path[0], " ".join(path)}] == []


@pytest.fixture
def scope(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    with ExitStack() as stack:
        yield Scope(VALUES | NAMES, stack, request)


def run(line, scope):
    for command in line.format_map(scope).split("; "):
        done = CliRunner().invoke(app, command.replace(" + ", " ").split(), input="y\n", catch_exceptions=False)
        assert done.exit_code == 0, f"konik {command}\n{done.output}"


@pytest.mark.parametrize("line", IN_THE_KIT)
def test_the_plain_command_works_in_the_test_kit(line, scope, monkeypatch):
    words = set(re.findall(r"[a-z]+", line))
    scope["registered"] = [workflow for workflow, needs in NEEDED_FOR.items() if words.intersection(needs.split())]
    with connect(monkeypatch, scope["cluster"]).called_by("ada"):
        run(line, scope)


def run_until_it_prints(text, line, scope, output):
    command = [sys.executable, "-m", "konik", *line.format_map(scope).split()]
    with output.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:

        def has_printed():
            if line == "tail":
                run("start done", scope)
            return text in output.read_text() or process.poll() is not None

        try:
            eventually(has_printed, line, 60, output.read_text)
            assert process.poll() is None, output.read_text()
        finally:
            process.terminate()


@pytest.mark.slow
def test_the_plain_commands_work_with_real_nodes(scope, tmp_path, monkeypatch, pytestconfig):
    peer, client, scope["port"] = free_ports(3)
    members = {"a": {"peer": f"127.0.0.1:{peer}", "client": f"127.0.0.1:{client}"}}
    with PartitionedCluster(tmp_path / "nodes", size=4, partitions=1, later=1) as cluster:
        cluster.bootstrap()
        variables = {"SERVERS": ",".join(cluster.addresses), "OBJECTS": str(tmp_path), "WEBHOOK_SECRET": SECRET}
        cluster["node-4"].start("--join")
        variables |= {"CLUSTER_ID": "restored", "NODE": "a", "DATA_DIR": "data", "MEMBERS": json.dumps(members)}
        for name, value in variables.items():
            monkeypatch.setenv(f"KONIK_{name}", value)
        monkeypatch.setenv("PYTHONPATH", str(pytestconfig.rootpath), prepend=os.pathsep)
        *lines, closing_line = WITH_NODES
        for line in lines:
            run(line, scope)
        for line, text in UNTIL_STOPPED.items():
            run_until_it_prints(text, line, scope, tmp_path / "output")
        run(closing_line, scope)
