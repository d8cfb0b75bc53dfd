"""Where the console finds the other nodes."""

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.cluster.config.address import Address
from konik.server.auth.callers import Listener
from konik.server.http.nodes import remote_console

MEMBER = ConfigureCluster.Member(node="b", host="b.example.org", port=2023)


def test_another_console_has_the_host_of_its_member_and_the_port_of_this_listener() -> None:
    assert remote_console(Listener(address=Address("0.0.0.0", 8443)), MEMBER) == "https://b.example.org:8443"


def test_the_users_of_a_loopback_listener_get_no_address() -> None:
    assert remote_console(Listener(address=Address("127.0.0.1", 8443)), MEMBER) is None
