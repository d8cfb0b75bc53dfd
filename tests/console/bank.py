"""Four weeks of loans. The test kit runs them on its simulated clock, and a real node serves its state."""

import sched
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from random import Random

from konik import testing
from konik.cluster.data_directory import STATE_DIRECTORY
from konik.sdk import SyncClient
from konik.sdk.admin import roles
from konik.sdk.admin.partitions import follow_split, start_split
from konik.statemachine.storage import keys
from tests.console.loans import APPLICATIONS, Decision, SignOff, draft_review, loan, pay, remind, send_link
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.processes.many_runs import write
from tests.processes.partitioned import PartitionedCluster
from tests.security.provider import AUDIENCE, mock_provider

LOANS, MINUTES_APART = 2_000, 20
MINUTE = timedelta(minutes=1)

REVIEW_MINUTES = [120] * 4 + [300] * 13 + [1_800] * 3
"""Any fair sample has a median of 5 hours, and a 95th percentile of 30."""
SIGN_OFF_MINUTES = [20] * 4 + [180]

FIRST_NAMES = ["Ben", "Chen", "Dana", "Emil", "Farah", "Greta", "Hugo", "Ines", "Jonas", "Kemal", "Lena", "Mateo"]
LAST_NAMES = ["Larsen", "Wei", "Novak", "Roth", "Haddad", "Lind", "Moreau", "Costa", "Weber", "Aydin", "Silva"]
CUSTOMERS = {310: "Ada Okafor", 940: "Adam Nowak", 1_420: "ADA OKAFOR", 1_700: "Ada Okafor", 1_998: "Adaeze Obi"}
DISPUTED = 1_700
"""This loan was paused and reassigned, and it is the only one that hanna has reviewed."""
REASONING = "-1500.50, because a grant pays for the first term."
"""A spreadsheet would take it for a formula."""

OF_THE_NODE = (keys.META, keys.SESSION_RESULT, keys.CLIENT_RESULT, keys.CLIENT_RESULT_BY_AGE)
OF_THE_WORKER = (keys.TICKET, keys.TICKET_PLACE, keys.ASSIGNED)


class History:
    """Runs the loans up to the present, so the latest are still open."""

    def __init__(self):
        self.kit = kit = testing.Cluster(loan, now=datetime.now(UTC) - LOANS * MINUTES_APART * MINUTE, retries=False)
        self.answers = []
        """The time and the user of each."""
        self._random, self._minute, self._latest_forms = Random(1), 0, {}
        self._agenda = sched.scheduler(lambda: self._minute, self._skip)
        kit.replace(send_link, lambda form: self._latest_forms.update({form.group: form.id}))
        kit.replace(remind, lambda group, title: None)
        kit.replace(pay, lambda customer, amount: "P-1")
        for number in range(LOANS):
            self._after(number * MINUTES_APART, self._start, number)
        self._agenda.run()

    def _skip(self, minutes):
        if minutes:
            self._minute += minutes
            self.kit.skip(minutes * MINUTE)

    def _after(self, minutes, action, *arguments):
        if self._minute + minutes < LOANS * MINUTES_APART:
            self._agenda.enter(minutes, 0, action, arguments)

    def _start(self, number):
        choose = self._random.choice
        customer = CUSTOMERS.get(number, f"{choose(FIRST_NAMES)} {choose(LAST_NAMES)}")
        application = replace(APPLICATIONS[number % 3], customer=customer)
        with self.kit.called_by("sam"):
            run = self.kit.start(loan.options(id=f"loan-{number}"), application)
        form, review, user = self._latest_forms["credit"], draft_review(application), choose(["carol", "chris"])
        if number == DISPUTED:
            review, user = replace(review, amount=Decimal("7000.00"), reasoning=REASONING), "hanna"
            self._after(35, self._as, "otto", lambda: self.kit.pause(run, reason="The payslip looks altered"))
            self._after(80, self._as, "otto", lambda: self.kit.resume(run, reason="The employer has confirmed it"))
            self._after(95, self._as, "otto", lambda: self.kit.assign_form(form, user="hanna"))
        elif number % 6 != 2:  # A declined loan takes half the CPU time.
            review = replace(review, decision=Decision.DECLINE)
        self._after(choose(REVIEW_MINUTES), self._review, form, review, user)

    def _review(self, form, review, user):
        self._answer(form, review, user)
        if review.decision is Decision.APPROVE:
            for group, signer in (("risk", "rita"), ("compliance", "colin")):
                minutes = self._random.choice(SIGN_OFF_MINUTES)
                self._after(minutes, self._answer, self._latest_forms[group], SignOff(Decision.APPROVE), signer)

    def _answer(self, form, value, user):
        self._as(user, lambda: self.kit.answer(value, user, id=form))
        self.answers.append((self.kit.now, user))

    def _as(self, user, action):
        with self.kit.called_by(user):
            action()


@contextmanager
def serving(history, directory):
    """Yields the console's address on two partitions, and a function that gives a token for a user with a role."""
    certificate, key = Authority(directory / "ca").issue("server", "127.0.0.1")
    address = f"127.0.0.1:{free_ports(1)[0]}"

    def listener(node):
        return f"""
            [listeners.web]
            protocol = "http"
            listen = "{address}"
            certificate = "{certificate}"
            key = "{key}"
            oauth = {{ issuer = "{provider.issuer}", audience = "{AUDIENCE}", groups_claim = "groups" }}
        """

    async def prepare(client):
        for role in roles.ROLES:
            await roles.grant(client, role, roles.group_id(role), ["loan"] * (role == roles.REQUESTER))
        async for _ in follow_split(client, await start_split(client, 0)):
            pass

    with mock_provider() as provider, PartitionedCluster(directory, size=1, partitions=1, tables=listener) as cluster:
        [node] = cluster.bootstrap().nodes
        node.terminate()
        pairs = [pair for pair in history.kit.engine.view.items() if pair[0][:1] not in OF_THE_NODE + OF_THE_WORKER]
        write(node.data / STATE_DIRECTORY, directory, [pairs])
        node.start()
        cluster.whole()
        with SyncClient(cluster.addresses) as client:
            client.wait_for(prepare(client.client))
        cluster.whole()
        assert len(cluster.leaders()) == 2
        yield f"https://{address}", lambda user, role: provider.sign({"sub": user, "scope": "openid", "groups": [role]})
