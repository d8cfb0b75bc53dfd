/** Who uses this tab: the tenant, the tokens and their renewal. The tokens are discarded when the tab closes. */

/** The node's answer to `POST /login`. */
export interface Tokens {
  token: string;
  refresh_token?: string;
  id_token?: string;
  expires_in?: number;
}

/** The user whom a visitor of `konik dev` has picked. */
export interface Visitor {
  name: string;
  groups: string[];
}

/** The node has refused a request, and the token for another try cannot be had now. */
export class LoginUnavailable extends Error {}

/** A token is renewed after this share of its lifetime. */
const RENEWAL_SHARE = 0.75;
const RENEWAL_TIMEOUT_MS = 20_000;
const RETRY_MS = 5000;

export function stored<T>(key: string): T | undefined {
  return JSON.parse(sessionStorage.getItem(key) ?? "null") ?? undefined;
}

export function store(key: string, value: unknown): void {
  if (value === undefined) sessionStorage.removeItem(key);
  else sessionStorage.setItem(key, JSON.stringify(value));
}

/** The tenant that the address names. Otherwise a tab keeps its own, and a new tab takes the latest of any tab. */
function chosenTenant(): string {
  const linked = new URLSearchParams(location.search).get("tenant") ?? "";
  if (!/^[\w.-]+$/.test(linked)) return sessionStorage.getItem("tenant") ?? localStorage.getItem("tenant") ?? "default";
  return linked;
}

export const session = {
  /** It is fixed for the life of the page. */
  tenant: chosenTenant(),
  get tokens(): Tokens | undefined {
    const token = sessionStorage.getItem("token");
    return token ? { ...stored<Partial<Tokens>>("tokens"), token } : undefined;
  },
  set tokens({ token, ...others }: Tokens) {
    sessionStorage.setItem("token", token);
    store("tokens", others);
    store("renewal", others.expires_in ? Date.now() + others.expires_in * 1000 * RENEWAL_SHARE : undefined);
  },
  /** Whether the provider has refused to renew the login. */
  get hasEnded(): boolean {
    return sessionStorage.getItem("token") === "";
  },
  get visitor(): Visitor | undefined {
    return stored("visitor");
  },
  set visitor(visitor: Visitor | undefined) {
    store("visitor", visitor);
  },
};

/** Sends a request with the caller's headers. If the node refuses the token, it is renewed for one more attempt. */
export async function authenticated(send: (headers: Record<string, string>) => Promise<Response>): Promise<Response> {
  if (Date.now() >= (stored<number>("renewal") ?? Infinity)) {
    store("renewal", Date.now() + RETRY_MS);
    renew().catch(() => {}); // The current token may still be valid.
  }
  const token = session.tokens?.token;
  const response = await send(callerHeaders());
  if (response.status !== 401) return response;
  if (session.tokens?.token === token) await renew();
  return session.tokens?.token === token ? response : send(callerHeaders());
}

export function callerHeaders(): Record<string, string> {
  const { tenant, tokens, visitor } = session;
  return {
    tenantid: tenant,
    ...(tokens && { Authorization: `Bearer ${tokens.token}` }),
    ...(visitor && {
      "konik-user": encodeURIComponent(visitor.name),
      "konik-groups": visitor.groups.map(encodeURIComponent).join(),
    }),
  };
}

let renewal: Promise<void> | undefined;

/** Concurrent calls share one request, because a provider may accept each refresh token only once. */
function renew(): Promise<void> {
  return (renewal ??= redeemRefreshToken().finally(() => (renewal = undefined)));
}

/** Throws if the provider is unavailable, which does not end the login. */
async function redeemRefreshToken(): Promise<void> {
  const { token, refresh_token, id_token } = session.tokens ?? {};
  if (!token || !refresh_token) return;
  const signal = AbortSignal.timeout(RENEWAL_TIMEOUT_MS);
  const response = await fetch("/login", { method: "POST", body: JSON.stringify({ refresh_token }), signal });
  if (!response.ok && response.status !== 401)
    throw new LoginUnavailable(
      "Your login cannot be renewed, because the identity provider is unavailable. Try again shortly.",
    );
  const renewed = response.ok ? { refresh_token, ...((await response.json()) as Tokens) } : { token: "" };
  if (session.tokens?.token === token) session.tokens = { id_token, ...renewed }; // Otherwise the user has logged out.
}
