"""The comparison of two versions shows changed constants, and hides masked ones."""

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient
from tests.workflows.editable_sources import PROGRAM
from tests.workflows.shop import release

pytestmark = pytest.mark.slow


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("constant", "use", "parameters", "shown"),
    [
        (
            "PRO, OTHER = Tariff(71), 5",
            "sleep(PRO.cents + OTHER)",
            "",
            "-PRO.cents = 71  # priced_0.py:33+PRO.cents = 83",
        ),
        ("@dataclass\nclass Fee:\n    n: int = 71", "sleep(fee.n)", ", fee: Fee", "n.default: 71 → 83"),
        ("TOKEN = 'hunter71'", "log_in(TOKEN)", "", "changed task log-in priced_1.py:34"),
        ("TOKEN = 'hunter71'", "log_in(token)", ", token: Secret = TOKEN", "its masked default has changed"),
    ],
)
def test_a_changed_constant_is_shown(page, cluster, tmp_path, constant, use, parameters, shown):
    text = PROGRAM.format(constant=constant, use=use, parameters=parameters).replace("def bill", "def priced")
    with SyncClient(cluster.addresses) as client:
        for each in (text, "\n" + text.replace("71", "83")):
            client.deploy(workflow := release(each, tmp_path, "priced").priced)
        try:
            page.goto("/#/workflows/priced")
            page.get_by_label("Compare with").select_option("0.0")
            changes = page.get_by_role("region", name="Differences")
            expect(changes).to_contain_text(shown)
            assert not [word for word in ("hunter", "OTHER", "same") if word in changes.inner_text()]
        finally:
            client.undeploy(workflow)
