/** The login page, for clusters that authenticate callers by tokens. */

import { useState } from "preact/hooks";
import { useLoaded } from "../api/hooks";
import { provider, startLogin } from "../api/login";
import { session } from "../api/session";
import { Header, Trouble } from "../components/layout";

const ADVICE = "Paste a current access token of its identity provider.";
/** An HTTP header can carry nothing else. */
const TOKEN = /^[ -~]+$/;

/** `hasExpired` says that the node has accepted the token before. */
export function Login({ trouble, hasExpired }: { trouble?: Error; hasExpired: boolean }) {
  const [token, type] = useState("");
  const [typo, refuse] = useState<Error>();
  const { answer: at, trouble: providerError } = useLoaded(provider, []);
  return (
    <main class="narrow">
      <Header title="Authentication required" />
      {session.hasEnded || (hasExpired && session.tokens) ? (
        <p class="notice still" role="alert">
          Your login has expired. Log in again to continue. What you have typed into a form is kept.
        </p>
      ) : (
        <Trouble of={session.tokens && Error(`The cluster has refused the token (${trouble?.message}). ${ADVICE}`)} />
      )}
      <Trouble of={providerError} />
      {at && (
        <p>
          <button class="primary" onClick={() => startLogin(at)}>
            Log in
          </button>
        </p>
      )}
      <form
        class="panel"
        onSubmit={(event) => {
          event.preventDefault();
          const pasted = token.trim().replace(/^Bearer\s+/i, "");
          if (!TOKEN.test(pasted)) return refuse(Error(`Token has characters that no token has. ${ADVICE}`));
          session.tokens = { token: pasted };
          location.reload();
        }}
      >
        <p>
          {at ? "Or paste a token." : "This cluster requires a token."} The console keeps it until you close this tab.
        </p>
        <label>
          <span>Token</span>
          <input
            type="password"
            autocomplete="off"
            required
            value={token}
            onInput={(event) => type(event.currentTarget.value)}
          />
        </label>
        <Trouble of={typo} />
        <footer>
          <button class={at ? "" : "primary"}>Use token</button>
        </footer>
      </form>
    </main>
  );
}
