// The history of the cluster, a topic or a subscription, as the HTTP API returns it.
import { count } from "../shared/format";

export type SeriesName =
  | `${"messages" | "bytes"}_${"in" | "out"}_per_s`
  | `lag_${"messages" | "ms"}`
  | `${"publish" | "delivery"}_latency_${"mean" | "max"}_ms`;

export interface History {
  step_ms: number;
  resolution_ms: number;
  silent_nodes: number[];
  times_ms: number[];
  series: Record<SeriesName, (number | null)[]>;
}

// Returns a number with as many decimals as a small value needs: "0.02", "1.5", "1,200".
export function decimal(value: number): string {
  return count(value >= 100 ? Math.round(value) : Number(value.toPrecision(value < 1 ? 2 : 3)));
}

export function perSecond(value: number): string {
  return `${decimal(value)}/s`;
}
