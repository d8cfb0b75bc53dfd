/** Binds a new principal to a kind of credential, as `sdk/admin/credentials.py` does. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import type { CredentialKind } from "../../contract";

export const CREDENTIALS: Record<CredentialKind, string> = {
  ANY_CREDENTIAL: "any credential",
  CERTIFICATE: "a certificate",
  LOGIN: "a user's login",
  SERVICE: "a service's token",
};

/** Offers the kinds that the cluster accepts. There is no kind if it authenticates nobody. */
export function useCredential() {
  const kinds = useLoaded(() => call("konik.v1.Cluster/Status", {}), []).answer?.credentials ?? [];
  const [chosen, choose] = useState<CredentialKind>();
  const credential = chosen ?? kinds[0];
  const field = kinds.length > 1 && (
    <label>
      Authenticates with
      <select value={credential} onChange={(event) => choose(event.currentTarget.value as CredentialKind)}>
        {kinds.map((kind) => (
          <option value={kind}>{CREDENTIALS[kind]}</option>
        ))}
      </select>
      <small>Only for a new principal. A caller with the same name and another credential gets nothing from it.</small>
    </label>
  );
  return { credential, field };
}
