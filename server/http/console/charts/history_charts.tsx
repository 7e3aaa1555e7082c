// The charts of the cluster, a topic or a subscription. The address holds their time range.
import "./charts.css";
import { useState } from "react";
import { TimeZoneSwitch } from "../messages/time_zone";
import { get, pathOf } from "../shared/api";
import { ErrorBox, SectionHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { bytes, duration } from "../shared/format";
import { usePolling } from "../shared/polling";
import { setQuery, useQuery } from "../shared/router";
import { type History, type SeriesName, decimal, perSecond, withoutEmptyStart } from "./history";
import { TimeChart } from "./time_chart";

const kRanges = [
  { name: "5m", ms: 300_000 },
  { name: "15m", ms: 900_000 },
  { name: "1h", ms: 3_600_000 },
];
const kMinIntervalMs = 1_000;

const milliseconds = (ms: number) =>
  ms >= 60_000 ? duration(ms) : ms >= 1_000 ? `${decimal(ms / 1_000)} s` : `${decimal(ms)} ms`;

const kCharts: { title: string; format: (value: number) => string; series: Record<string, SeriesName> }[] = [
  { title: "Messages", format: perSecond, series: { In: "messages_in_per_s", Out: "messages_out_per_s" } },
  { title: "Bytes", format: (value) => `${bytes(value)}/s`, series: { In: "bytes_in_per_s", Out: "bytes_out_per_s" } },
  { title: "Lag", format: decimal, series: { Messages: "lag_messages" } },
  { title: "Oldest unacknowledged", format: milliseconds, series: { Age: "lag_ms" } },
  {
    title: "Publish latency",
    format: milliseconds,
    series: { Mean: "publish_latency_mean_ms", Max: "publish_latency_max_ms" },
  },
  {
    title: "Delivery latency",
    format: milliseconds,
    series: { Mean: "delivery_latency_mean_ms", Max: "delivery_latency_max_ms" },
  },
];

function Notes({ history: { silent_nodes: silent, resolution_ms, step_ms } }: { history: History }) {
  return (
    <>
      {silent.length > 0 && (
        <p className="soft">
          The charts do not include the traffic of {silent.length === 1 ? "node" : "nodes"} {silent.join(", ")}, which
          did not report it.
        </p>
      )}
      {resolution_ms > step_ms && (
        <p className="soft">
          Older values are averages over {duration(resolution_ms)}, because the memory for the history is full.
        </p>
      )}
    </>
  );
}

export function HistoryCharts({ topic, subscription }: { topic?: readonly string[]; subscription?: string }) {
  const scope = topic ? pathOf(topic) : "/activities";
  const path = `${scope}${subscription === undefined ? "" : `/subscriptions/${encodeURIComponent(subscription)}`}/history`;
  const range = useQuery().get("range") ?? "1h";
  const rangeMs = kRanges.find(({ name }) => name === range)?.ms;
  const [intervalMs, setIntervalMs] = useState(kMinIntervalMs);
  const load = async (signal: AbortSignal) => {
    const history = await get<History>(path, { range_ms: rangeMs }, signal);
    setIntervalMs(Math.max(kMinIntervalMs, history.step_ms));
    return withoutEmptyStart(history);
  };
  const { data, problem } = usePolling(`${path} ${range}`, load, intervalMs);
  return (
    <section className="history">
      <SectionHeading title="Activity">
        <span className="segments" role="group" aria-label="Time range">
          {kRanges.map(({ name, ms }) => (
            <Button
              key={name}
              aria-pressed={name === range}
              onClick={() => setQuery({ range: name }, { replace: true })}
            >
              {duration(ms)}
            </Button>
          ))}
        </span>
        <TimeZoneSwitch />
      </SectionHeading>
      {/* The page that contains the charts reports an unreachable server or a deleted resource. */}
      <ErrorBox problem={problem?.code === "unreachable" || problem?.status === 404 ? undefined : problem} />
      {data && (
        <div className="time-charts">
          {kCharts.map(({ title, format, series }) => (
            <TimeChart
              key={title}
              title={title}
              times={data.times_ms}
              format={format}
              series={Object.entries(series).map(([label, name]) => ({ label, values: data.series[name] }))}
            />
          ))}
        </div>
      )}
      {data && <Notes history={data} />}
    </section>
  );
}
