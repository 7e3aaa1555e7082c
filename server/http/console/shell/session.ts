// Who is signed in.
import { Problem, request, storeCredentials, unauthenticated } from "../shared/api";
import type { Identity } from "../shared/permissions";
import { refreshAll } from "../shared/polling";
import { Store } from "../shared/store";

// Undefined until the server has responded.
export const identity = new Store<Identity | undefined>(undefined);

function adopt(who: Identity) {
  unauthenticated.set(false);
  identity.set(who);
  refreshAll();
}

// Requests the identity of the stored credentials, or the anonymous one if they are no longer valid.
export async function loadIdentity() {
  const load = () => request<Identity>("GET", "/whoami");
  adopt(
    await load().catch((error: unknown) => {
      if (error instanceof Problem && error.status === 401) return load();
      throw error;
    }),
  );
}

export function basicAuthorization(user: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}

// Stores the credentials if the server accepts them, and throws otherwise.
export async function signIn(authorization: string) {
  const who = await request<Identity>("GET", "/whoami", { authorization });
  storeCredentials(authorization);
  adopt(who);
}

// Loading the page again discards everything that the user was allowed to see.
export function signOut() {
  storeCredentials(null);
  location.reload();
}
