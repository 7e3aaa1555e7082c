import { useStore } from "../shared/store";
import { identity } from "../shell/session";

// Warns that grants and ACLs have no effect, if that is the case.
export function UncheckedWarning() {
  if (useStore(identity)?.checked !== false) return null;
  return (
    <div className="box warn">
      <p>Permissions are not checked, so every client can do everything.</p>
      <p className="remedy">Start the servers with --require-auth, or set authorization to true on a scope.</p>
    </div>
  );
}
