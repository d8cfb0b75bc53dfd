"""Permits inside attempts hold across partitions, while requests are repeated, late, or overtaken by their release."""

from collections import Counter
from contextlib import suppress

import pytest

from konik.api.pb.limits_pb2 import ReleaseTaskPermitRequest
from konik.sdk import Limit
from konik.testing.engine import Refused
from tests.engine import permits
from tests.engine.partitions import routed
from tests.engine.partitions.limited_runs import Story, ask, crm, is_granted
from tests.samples import sample

STEPS = 250
lock = Limit("lock", concurrent=1)


class BlockStory(Story):
    def __init__(self, seed):
        super().__init__(seed)
        routed.call(self.cluster, "PutLimit", lock.definition())
        self.cluster.deliver()
        self.asked, self.released = [], []

    def enter(self):
        if self.running:
            attempt, limit = self.random.choice(self.running), self.random.choice([crm, lock])
            self.asked.append(ask(attempt, len(self.asked) + 1, limit.name))
            if self.random.random() < 0.7:
                self.send(self.asked[-1])

    def send(self, request):
        with suppress(Refused):
            routed.call(self.cluster, "AcquireTaskPermit", request)

    def repeat(self):
        for request in self.asked[-4:]:
            self.send(request)

    def leave(self):
        if self.asked:
            self.release(self.random.choice([*self.granted(), *self.asked[-2:]]))

    def release(self, request):
        routed.call(self.cluster, "ReleaseTaskPermit", ReleaseTaskPermitRequest(id=request.id))
        self.released.append(request)

    def granted(self):
        found = [x for x in self.asked if is_granted(self.cluster.home(x.id.task_run_id.wf_run_id.id), x)]
        counts = Counter(each.limit for each in found)
        assert counts["lock"] <= 1 and counts["crm"] <= crm.concurrent
        assert not any(each in self.released for each in found)
        return found


@pytest.mark.sampled(2)
@pytest.mark.parametrize("seed", sample(range(20), every=20))
def test_every_block_is_served_within_its_limit(seed):
    story = BlockStory(seed)
    weights = {story.start: 1, story.control: 0.5, story.poll: 3, story.report: 1, story.carry: 5, story.wait: 2}
    weights |= {story.enter: 4, story.repeat: 2, story.leave: 3, story.cluster.fail_over: 0.2}
    story.start()
    for step, act in enumerate(story.random.choices(list(weights), list(weights.values()), k=STEPS)):
        story.split() if step == STEPS // 2 else act()
        story.take_deliveries()
    assert story.released
    while story.cluster.wait(1) or (granted := story.granted()):
        for request in granted:
            story.release(request)
    permits.check_at_rest(*story.views)
    rows = [x for view in story.views for _, _, held, waiting in permits.stored_keys(view) for x in (*held, *waiting)]
    assert not [each for each in rows if each.block]
