"""The code of docs/guides/guests.md."""

import re
from datetime import timedelta
from pathlib import Path

from konik.testing import Cluster
from tests.workflows.generated.comparison import load

GUIDE = (Path(__file__).parents[3] / "docs/guides/guests.md").read_text()


def test_the_guides_supplier_answers_through_the_link_of_the_reminder():
    guide, sent = load(re.search(r"```python\n(.*?)```", GUIDE, re.DOTALL)[1], "guests_guide"), []
    guide.send_mail = lambda *parts: sent.append(parts)
    cluster = Cluster(guide.onboard)
    run = cluster.start(guide.onboard, "ada@acme.example")
    cluster.skip(timedelta(days=7))
    assert [parts[:2] for parts in sent] == 2 * [("ada@acme.example", "Your details")]
    exec(re.search(r"`(cluster\.answer.*)`", GUIDE)[1], vars(guide) | {"cluster": cluster, "url": sent[1][2]})
    assert run.result == guide.Supplier("Acme")
