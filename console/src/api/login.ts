/** Login at the cluster's identity provider: the authorization code flow with PKCE. The node redeems the code. */

import {
  AuthorizationResponseError,
  calculatePKCECodeChallenge,
  generateRandomCodeVerifier,
  generateRandomState,
  validateAuthResponse,
  type AuthorizationServer,
} from "oauth4webapi";
import { overNetwork } from "./connection";
import { session, store, stored, type Tokens } from "./session";

const REVOCATION_TIMEOUT_MS = 3000;
/** The hosts of Entra ID's issuers: v2 and v1 tokens, in each of Microsoft's clouds, and external tenants. */
const ENTRA_ID =
  /^(login\.microsoftonline\.(com|us)|login\.partner\.microsoftonline\.cn|sts\.(windows\.net|chinacloudapi\.cn)|.+\.ciamlogin\.com)$/;
const STORAGE_KEY = "login";
const PROVIDER_KEY = "provider";
/** After a logout, the next login asks for the password, even if the provider could not end its session. */
const LOGGED_OUT_KEY = "logged out";

/** The node's answer to `GET /login`. */
export interface Provider {
  url: string;
  client: string;
  scope: string;
  parameters: Record<string, string>;
  metadata: AuthorizationServer;
}

/** What the tab remembers while the user is at the provider. */
interface PendingLogin {
  provider: Provider;
  verifier: string;
  state: string;
  hash: string;
}

/** The listener's identity provider, or undefined if it has no login. Throws if the provider is unavailable. */
export async function provider(): Promise<Provider | undefined> {
  const response = await overNetwork(() => fetch("/login"));
  if (response.status === 503) throw new Error(((await response.json()) as { message: string }).message);
  const answer = response.ok ? ((await response.json()) as Provider) : undefined;
  return answer?.url ? answer : undefined;
}

/** Whether the server is `konik dev`, whose visitors can pick a user. */
export async function allowsVisitors(): Promise<boolean> {
  if (session.tokens) return false;
  const response = await overNetwork(() => fetch("/login"));
  return response.ok && !!((await response.json()) as { visitors?: boolean }).visitors;
}

/** Redirects the browser to the provider. */
export async function startLogin(provider: Provider): Promise<void> {
  const [verifier, state] = [generateRandomCodeVerifier(), generateRandomState()];
  const pending: PendingLogin = { provider, verifier, state, hash: location.hash };
  store(STORAGE_KEY, pending);
  const parameters = {
    ...provider.parameters,
    ...(localStorage.getItem(LOGGED_OUT_KEY) && { prompt: "login" }),
    response_type: "code",
    client_id: provider.client,
    redirect_uri: redirectUri(),
    scope: provider.scope,
    state,
    code_challenge: await calculatePKCECodeChallenge(verifier),
    code_challenge_method: "S256",
  };
  redirect(provider.url, parameters);
}

/** Discards the tokens and all typed text, and ends the provider's session (OpenID Connect RP-Initiated Logout). */
export async function logOut(): Promise<void> {
  const { refresh_token, id_token } = session.tokens ?? {};
  const provider = stored<Provider>(PROVIDER_KEY);
  sessionStorage.clear();
  if (provider) localStorage.setItem(LOGGED_OUT_KEY, "true");
  const signal = AbortSignal.timeout(REVOCATION_TIMEOUT_MS);
  if (refresh_token)
    await fetch("/logout", { method: "POST", body: JSON.stringify({ refresh_token }), signal }).catch(() => {});
  // The Back button must not bring this page back from the browser's cache.
  addEventListener("pageshow", () => location.reload());
  const endpoint = provider?.metadata.end_session_endpoint;
  if (!endpoint) return location.reload();
  // Okta requires the hint. Entra ID needs none, and refuses the long address of a token that lists many groups.
  const takesHint = !ENTRA_ID.test(new URL(provider.metadata.issuer).hostname);
  redirect(endpoint, {
    client_id: provider.client,
    post_logout_redirect_uri: redirectUri(),
    ...(id_token && takesHint && { id_token_hint: id_token }),
  });
}

/** A link in a mail opens a new tab, which must not stay logged in after a logout in another. */
export function followLogouts(): void {
  addEventListener("storage", ({ key, newValue }) => {
    if (key !== LOGGED_OUT_KEY || !newValue || !stored(PROVIDER_KEY)) return;
    sessionStorage.clear();
    location.reload();
  });
}

function redirect(endpoint: string, parameters: Record<string, string>): void {
  const url = new URL(endpoint); // the endpoint may have a query of its own
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  location.assign(url);
}

/** Stores the tokens if the provider has just redirected the browser here. Throws if the login failed. */
export async function finishLogin(): Promise<void> {
  const query = new URLSearchParams(location.search);
  const pending = stored<PendingLogin>(STORAGE_KEY);
  if (!pending || !query.has("state")) return;
  store(STORAGE_KEY, undefined);
  history.replaceState(null, "", `/${pending.hash}`);
  const body = JSON.stringify({ code: codeIn(query, pending), verifier: pending.verifier, address: redirectUri() });
  const redeem = async () => (await fetch("/login", { method: "POST", body })).json();
  const answer: Tokens & { message?: string } = await overNetwork(redeem);
  if (!answer.token) throw new Error(`Login failed: ${answer.message}`);
  session.tokens = answer;
  store(PROVIDER_KEY, pending.provider);
  localStorage.removeItem(LOGGED_OUT_KEY);
}

function codeIn(query: URLSearchParams, { provider, state }: PendingLogin): string {
  try {
    const code = validateAuthResponse(provider.metadata, { client_id: provider.client }, query, state).get("code");
    if (!code) throw new Error("the identity provider sent no authorization code");
    return code;
  } catch (error) {
    const parts =
      error instanceof AuthorizationResponseError ? [error.error, error.error_description] : [(error as Error).message];
    throw new Error(`Login failed: ${parts.filter(Boolean).join(": ")}`);
  }
}

function redirectUri(): string {
  return `${location.origin}/`;
}
