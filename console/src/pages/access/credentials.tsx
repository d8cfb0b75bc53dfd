/** Binds a new principal to a kind of credential, as `sdk/admin/credentials.py` does. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { Choice } from "../../components/dialog";
import type { CredentialKind } from "../../contract";

export const CREDENTIALS: Record<CredentialKind, string> = {
  ANY_CREDENTIAL: "any credential",
  CERTIFICATE: "a certificate",
  LOGIN: "a user's login",
  SERVICE: "a service's token",
};

/** Offers the kinds that the cluster accepts. There is no kind if it authenticates nobody. */
export function useCredential() {
  const { answer, trouble } = useLoaded(() => call("konik.v1.Cluster/Status", {}), []);
  const kinds = answer?.credentials ?? [];
  const [credential = kinds[0], choose] = useState<CredentialKind>();
  const field = kinds.length > 1 && (
    <Choice
      label="Authenticates with"
      options={kinds.map((kind) => [kind, CREDENTIALS[kind]])}
      value={credential!}
      choose={(kind) => choose(kind as CredentialKind)}
    >
      Only for a new principal. A caller with the same name and another credential gets nothing from it.
    </Choice>
  );
  return { credential, field, isLoading: !answer && !trouble };
}
