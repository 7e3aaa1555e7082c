// What the user is allowed to do. The server decides, because it combines grants, ACLs and settings.
import { useEffect, useState } from "react";
import { get } from "./api";
import { revision } from "./polling";
import { useStore } from "./store";

// The members of `can` in the response of /whoami, each with the grant that allows it.
const kRequiredGrants = {
  produce: "produce",
  read: "consume",
  consume: "consume",
  administer: "admin",
  create: "admin",
  alter: "admin",
  delete: "admin",
  configure: "admin",
  manage_acls: "admin",
  manage_users: "admin",
  operate: "admin",
};

export type Permission = keyof typeof kRequiredGrants;

export interface Grant {
  place: string;
  roles: string;
}

export interface Identity {
  user: string | null;
  token: boolean;
  sign_in_required: boolean;
  checked: boolean;
  namespace: string | null;
  grants: Grant[];
  can: Record<Permission, boolean>;
}

// The buttons of a page share one request for each resource.
const requests = new Map<string, Promise<Identity>>();

export function forgetPermissions() {
  requests.clear();
}
revision.subscribe(forgetPermissions);

function identityAt(path: string): Promise<Identity> {
  const pending = requests.get(path) ?? get<Identity>("/whoami", { path });
  requests.set(path, pending);
  return pending;
}

// Returns why the user lacks the permission on a scope or topic, or on the cluster if `names` is empty.
// Returns undefined if the user has it, or if that is unknown; the server checks every request anyway.
export function useDenial(permission: Permission | undefined, names: readonly string[] = []): string | undefined {
  const path = names.join("/");
  const currentRevision = useStore(revision);
  const [identity, setIdentity] = useState<Identity>();
  useEffect(() => {
    if (!permission) return;
    let current = true;
    void identityAt(path)
      .catch(() => undefined)
      .then((result) => current && setIdentity(result));
    return () => {
      current = false;
    };
  }, [permission, path, currentRevision]);
  if (!permission || !identity || identity.can[permission]) return undefined;
  const requirement = `This requires the ${kRequiredGrants[permission]} permission on ${path || "the cluster"}.`;
  return identity.user === null ? `${requirement} Sign in first.` : requirement;
}
