"""The field `node` of a log line names the node that wrote it, so that the logs of a cluster can be merged."""

import ast
from pathlib import Path

ROOT = Path(__file__).parents[2]


def test_no_log_line_puts_another_node_into_the_field_node():
    found = {
        ast.unparse(keyword.value)
        for package in ("server", "cluster")
        for path in (ROOT / package).rglob("*.py")
        if "log." in (source := path.read_text())
        for call in ast.walk(ast.parse(source))
        if isinstance(call, ast.Call) and ast.unparse(call.func).startswith("log.")
        for keyword in call.keywords
        if keyword.arg == "node"
    }
    assert found == {"config.node", "self.config.node"}
