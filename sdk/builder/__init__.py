"""The workflow builder, which constructs LittleHorse WfSpecs from method calls.

def greet_customer(wf: ThreadBuilder) -> None:
    name = wf.declare_str("name").required()
    wf.execute("greet", name, retries=3)

await Workflow("greet-customer", greet_customer).register(client)
"""

from konik.sdk.builder.expressions import Expression, NodeOutput
from konik.sdk.builder.failures import WaitForThreadsOutput
from konik.sdk.builder.graph import IfStatement
from konik.sdk.builder.spec import Workflow
from konik.sdk.builder.text import FormatString
from konik.sdk.builder.threads import SpawnedChildWf, SpawnedThread, SpawnedThreads, ThreadBuilder, ThreadFunction
from konik.sdk.builder.variables import WfRunVariable

__all__ = [
    "Expression",
    "FormatString",
    "IfStatement",
    "NodeOutput",
    "SpawnedChildWf",
    "SpawnedThread",
    "SpawnedThreads",
    "ThreadBuilder",
    "ThreadFunction",
    "WaitForThreadsOutput",
    "WfRunVariable",
    "Workflow",
]
