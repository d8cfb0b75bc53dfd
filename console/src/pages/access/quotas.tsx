/** The dialogs that create, change and delete a quota. */

import { call } from "../../api/calls";
import { useDenial } from "../../api/permissions";
import { session } from "../../api/session";
import { requireVersion } from "../../api/upgrade";
import { Action, type Asked, Fields } from "../../components/dialog";
import type { Quota } from "../../contract";

const RATE: Asked = { name: "rate", label: "Commands per second", type: "INT", isRequired: true };
const RATE_MAX = 2 ** 31 - 1;

function rateOf(text: string): number {
  if (/^\d+$/.test(text) && Number(text) > 0 && Number(text) <= RATE_MAX) return Number(text);
  throw Error(`${RATE.label}: write a whole number from 1 to ${RATE_MAX}, not ${text}.`);
}

export function NewQuota({ done }: { done: () => void }) {
  const initial = { tenant: session.tenant, principal: "", rate: "" };
  const create = async ({ tenant, principal, rate }: typeof initial) => {
    const id = { tenant: { id: tenant }, principal: principal ? { id: principal } : undefined };
    await requireVersion(8, "create a quota here");
    await call("littlehorse.LittleHorse/PutQuota", { ...id, writeRequestsPerSecond: rateOf(rate), mustBeNew: true });
  };
  const fields: Asked[] = [
    { name: "tenant", label: "Tenant", type: "STR", isRequired: true },
    { name: "principal", label: "Principal", type: "STR", hint: "empty: the whole tenant" },
    RATE,
  ];
  return (
    <Action
      name="Set quota"
      question="Commands above the quota are delayed or refused."
      obstacle={useDenial("ACL_QUOTA", "WRITE_METADATA")}
      initial={initial}
      act={(_, { values }) => create(values)}
      done={done}
    >
      {(draft) => <Fields of={fields} {...draft} />}
    </Action>
  );
}

export function QuotaActions({ of: { id = {}, writeRequestsPerSecond }, done }: { of: Quota; done: () => void }) {
  const denial = useDenial("ACL_QUOTA", "WRITE_METADATA", id.tenant?.id);
  const subject = `The quota of ${id.principal ? `${id.principal.id} in ` : ""}the tenant ${id.tenant?.id}`;
  return (
    <>
      <Action
        name="Change"
        question={`${subject} changes at once.`}
        obstacle={denial}
        initial={{ rate: String(writeRequestsPerSecond) }}
        act={async (_, { changes: { rate } }) =>
          rate === undefined ||
          call("littlehorse.LittleHorse/PutQuota", { ...id, writeRequestsPerSecond: rateOf(rate) })
        }
        done={done}
      >
        {(draft) => <Fields of={[RATE]} {...draft} />}
      </Action>{" "}
      <Action
        name="Delete"
        question={`${subject} is removed at once.`}
        obstacle={denial}
        isDangerous
        act={() => call("littlehorse.LittleHorse/DeleteQuota", { id })}
        done={done}
      />
    </>
  );
}
