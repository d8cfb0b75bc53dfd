"""Nodes that get a fifth of a core each, while both clients go on calling: who takes their leader for lost?

    make starvation KUBECONFIG=~/.kube/config IMAGE=registry.example.org/konik:0.9.0 MINUTES=10

Exit code 1 if something is lost, a pod was killed, or there were more elections than TERMS_MAX.
"""

import argparse
import sys
import time

from tests.kubernetes.clients import in_a_pod
from tests.kubernetes.journey import Release
from tests.kubernetes.pods import PYTHON, all_ready, kubectl, name, namespace, nodes, restarts

TERMS_MAX = 3
"""Elections in ten minutes that nobody needed."""
CORES = "200m"


def term() -> int:
    """The latest that a node knows."""
    ask = "import urllib.request as r; print(r.urlopen('http://localhost:1822/metrics').read().decode())"
    told = [kubectl("exec", node, "--", PYTHON, "-c", ask) for node in map(name, nodes())]
    lines = [line for text in told for line in text.splitlines() if line.startswith("konik_term{")]
    return max(int(float(line.split()[-1])) for line in lines)


def starve(image: str, minutes: float) -> tuple[list[str], bool]:
    """What came of it, as a table, and whether that is well."""
    release = Release(image)
    release.change("install", f"resources.limits.cpu={CORES}")
    all_ready(3)
    clients, before = in_a_pod(image), term()
    time.sleep(60 * minutes)
    clients.ask("stop")
    elections, killed, found = term() - before, restarts(), clients.ask("check")
    errors = [call for call in clients.calls if call.error is not None]
    took = sorted(call.took for call in clients.calls)
    rows = [
        "| minutes | WfRuns | lost | errors | pods killed | elections | calls, median | longest |",
        "|---|---|---|---|---|---|---|---|",
        f"| {minutes:g} | {found['acknowledged']} | {found['lost']} | {len(errors)} | {killed} | {elections} "
        f"| {took[len(took) // 2]:.2f} s | {took[-1]:.2f} s |",
    ]
    return rows, found["lost"] == killed == len(errors) == 0 and elections <= TERMS_MAX * max(1.0, minutes / 10)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--image", required=True, help="REPOSITORY:TAG")
    parser.add_argument("--minutes", type=float, default=10)
    arguments = parser.parse_args()
    with namespace():
        rows, is_well = starve(arguments.image, arguments.minutes)
    print(*rows, sep="\n")
    sys.exit(0 if is_well else 1)


if __name__ == "__main__":
    main()
