// Warnings that appear if permission checks are off, or if turning them on would lock out every user.
import { request } from "../shared/api";
import type { Grant, Identity } from "../shared/permissions";
import { useGet, usePolling } from "../shared/polling";
import { useStore } from "../shared/store";
import { identity } from "../shell/session";

// Warns if no scope checks permissions.
export function UncheckedWarning() {
  if (useStore(identity)?.checked !== false) return null;
  return (
    <div className="box warn">
      <p>Permissions are not checked, so every client can do everything.</p>
      <p className="remedy">
        First create a user with the admin permission on *, so that you keep access. Then start the servers with
        --require-auth, or set authorization to true on a scope.
      </p>
    </div>
  );
}

// Warns if this namespace does not enforce permissions, which is the case if an anonymous client may read it.
export function UncheckedNamespaceWarning({ namespace }: { namespace: string }) {
  const { data } = usePolling(namespace, async (signal) => {
    const options = { query: { path: namespace }, authorization: "", signal };
    return (await request<Identity>("GET", "/whoami", options)).can.read ? namespace : null;
  });
  if (data !== namespace) return null;
  return (
    <div className="box warn">
      Permissions are not enforced in {namespace}, so its ACLs have no effect until its authorization setting is true.
    </div>
  );
}

function administersCluster({ grants }: { grants: Grant[] }): boolean {
  return grants.some(({ place, roles }) => place === "*" && roles.includes("admin"));
}

// Warns if no known user could administer the cluster once permissions are checked.
export function LockoutWarning() {
  const who = useStore(identity);
  const { data } = useGet<{ users: { grants: Grant[] }[] }>("/users", { limit: 1000 });
  if (!data || data.users.some(administersCluster) || (who && administersCluster(who))) return null;
  return (
    <div className="box bad">
      <p>No user that you can see has the admin permission on the whole cluster.</p>
      <p className="remedy">
        If you set this to true, you can lose access to this scope, to users and to cluster operations. Create an
        administrator on the Users page first. Otherwise, you may need the admin socket of a node to regain access.
      </p>
    </div>
  );
}
