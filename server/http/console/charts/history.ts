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

const kMinPoints = 30;

// Removes the time before recording started, so that the charts of a new cluster are not mostly empty.
export function withoutEmptyStart(history: History): History {
  const recorded = history.series.messages_in_per_s.findIndex((value) => value !== null);
  const start = Math.max(0, Math.min(recorded, history.times_ms.length - kMinPoints));
  const series = Object.entries(history.series).map(([name, values]) => [name, values.slice(start)]);
  return {
    ...history,
    times_ms: history.times_ms.slice(start),
    series: Object.fromEntries(series) as History["series"],
  };
}

// Returns a number with as many decimals as a small value needs: "0.02", "1.5", "1,200".
export function decimal(value: number): string {
  return count(value >= 100 ? Math.round(value) : Number(value.toPrecision(value < 1 ? 2 : 3)));
}

export function perSecond(value: number): string {
  return `${decimal(value)}/s`;
}
