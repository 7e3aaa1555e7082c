// The state of a subscription. The import below is not bundled, so its path must be correct
// relative to both this file and the bundle.
import { states } from "./generated/states.js";

// Returns the state of a subscription or of one of its partitions. If the code is not in the
// table, `blocked` reports why the state is unavailable.
export function stateOf({ blocked, blocked_code }: { blocked?: string | null; blocked_code?: string | null }) {
  return states[blocked_code ?? ""] ?? { description: blocked ?? "", healthy: false };
}
