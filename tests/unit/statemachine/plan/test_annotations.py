from konik.sdk.registration import specs
from konik.statemachine.plan import annotations


def test_the_sdk_and_the_cluster_ignore_the_same_fields_of_a_node():
    assert specs.ANNOTATIONS == annotations.ANNOTATIONS
