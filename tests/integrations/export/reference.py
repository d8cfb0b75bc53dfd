"""Records the output topics that LittleHorse writes for the scenario.

The server must have its default of 12 partitions for output topics, and permission to create them. Read the diff before
you commit it.
"""

import argparse

from littlehorse.model import OutputTopicConfig, PutTenantRequest

from tests.compat.asking import Server
from tests.compat.story import Story
from tests.integrations.export import scenario, topics

LAG_SECONDS = 1.0
"""The pause after each call. LittleHorse answers before it has applied a call, and its timers then add records."""


def record(server: str, brokers: str, cluster: str) -> tuple[list[topics.Consumed], dict[str, str]]:
    """Returns the records and the settings of both topics."""
    story = Story(Server(server, LAG_SECONDS))
    story.prepare("PutTenant", PutTenantRequest(id=story.tenant, output_topic_config=OutputTopicConfig()))
    scenario.tell(story)
    prefix = f"{cluster}_{story.tenant}"
    found = topics.consume(brokers, prefix, topics.has_the_whole_scenario)
    return found, {topic: topics.settings_of(brokers, topic) for topic in topics.names(prefix)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", required=True, metavar="HOST:PORT", help="a LittleHorse server")
    parser.add_argument("--brokers", required=True, metavar="HOST:PORT", help="its Kafka")
    parser.add_argument("--cluster", default="cluster1", help="its LHS_CLUSTER_ID")
    given = parser.parse_args()
    topics.RECORDING.write_text(topics.as_text(*record(given.server, given.brokers, given.cluster)), encoding="utf-8")


if __name__ == "__main__":
    main()
