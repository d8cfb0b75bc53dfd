"""How Konik's output topics differ from LittleHorse's on purpose. docs/reference/compatibility.md has each reason."""

from tests.compat.deviations import Deviation
from tests.integrations.export.scenario import SECRET

DIFFERENCES = (
    Deviation(
        "The topics are created with `max.message.bytes` of 8 MiB, so that every change fits.",
        r"^==== .*$",
        r"\g<0>, max.message.bytes=8388608",
    ),
    Deviation("Masked values stay masked. LittleHorse writes them in clear text.", SECRET, "*****"),
    Deviation(
        "A resumed run gets a `wf_run` record with the status RUNNING. LittleHorse writes none.",
        r"^(WfRun .*)HALTED(.*\n.*)HALTED(.*\n) *halt_reasons .*\n",
        r"\g<0>\1RUNNING\2RUNNING\3",
    ),
    Deviation("Repeating an identical `PutExternalEventDef` writes no record.", r"^(ExternalEventDef .*\n)\1", r"\1"),
    Deviation(
        "A WfSpec's `frozen_variables` are sorted by name.",
        r"(?:^  frozen_variables .*\n){2,}",
        lambda found: "".join(sorted(found[0].splitlines(keepends=True))),
    ),
)
