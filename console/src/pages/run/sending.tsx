/** The dialogs that send an event to one run. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useDenial } from "../../api/permissions";
import { Choice, Dialog, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import type { NodeRun, PutExternalEventRequest, WfRun, WfSpec, WfSpecId } from "../../contract";
import { useContent } from "../../fields/events";

/** Sends the event that a step waits for. No other step can take it. */
export function SendAwaited({ step, name }: { step: NodeRun; name: string }) {
  const { wfRunId, threadRunNumber = 0, position = 0 } = step.id!;
  return (
    <Opener name="Send" obstacle={useDenial("ACL_EXTERNAL_EVENT", "RUN", name)}>
      <EventDialog
        question={`Sends the event ${name} to this step only.`}
        names={[name]}
        to={{ wfRunId, threadRunNumber, nodeRunPosition: position }}
        version={step.wfSpecId}
      />
    </Opener>
  );
}

/** Sends any event that the run's code can take. */
export function Interrupt({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const denial = useDenial("ACL_EXTERNAL_EVENT", "RUN");
  const receivers = Object.values(spec.threadSpecs ?? {}).flatMap((thread) => [
    ...Object.values(thread.nodes ?? {}).map((node) => node.externalEvent),
    ...(thread.interruptDefs ?? []),
  ]);
  const names = [...new Set(receivers.flatMap((receiver) => receiver?.externalEventDefId?.name ?? []))];
  if (names.length === 0) return null;
  return (
    <Opener name="Interrupt" obstacle={denial}>
      <EventDialog
        question="Sends an event to this run only. One that has no handler is kept until the run waits for it."
        names={names}
        to={{ wfRunId: run.id }}
        version={spec.id}
      />
    </Opener>
  );
}

function EventDialog(props: { question: string; names: string[]; to: PutExternalEventRequest; version?: WfSpecId }) {
  const { names, to } = props;
  const [name, choose] = useState(names.length === 1 ? names[0] : undefined);
  const { fields, isLoading, trouble, submit } = useContent(name, props.version);
  const request = { ...to, externalEventDefId: { name }, needsReceiver: true };
  return (
    <Dialog
      question={props.question}
      obstacle={useDenial("ACL_EXTERNAL_EVENT", "RUN", name)}
      isIncomplete={isLoading}
      act={() => submit((content) => call("littlehorse.LittleHorse/PutExternalEvent", { ...request, content }))}
    >
      <Choice label="Event" options={name ? names : [["", "–"], ...names]} value={name ?? ""} choose={choose} />
      <Trouble of={trouble} />
      {fields}
    </Dialog>
  );
}
