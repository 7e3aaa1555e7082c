// The first page: problems, totals, traffic, and the subscriptions with the most lag.
import { HistoryCharts } from "../charts/history_charts";
import { get, partsOf } from "../shared/api";
import { ErrorBox, PageHeading, SectionHeading } from "../shared/boxes";
import { count, duration, shortName } from "../shared/format";
import { usePolling } from "../shared/polling";
import { Link } from "../shared/router";
import { type Column, Table } from "../shared/table";
import { stateOf } from "../states";
import type { ClusterStatus } from "./cluster_status";
import { type ProblemReport, Problems, withDiskForecasts } from "./problems";

const kLaggingRows = 10;
// The names of the server's own subscriptions start with this.
const kInternalPrefix = "andyx.";

interface Lagging {
  topic: string;
  subscription: string;
  lag_messages: number;
  lag_ms: number | null;
  blocked: string;
  blocked_code: string;
}

const isInternal = (row: { subscription: string }) => row.subscription.startsWith(kInternalPrefix);

async function load(signal: AbortSignal) {
  const [cluster, report, lagging, topics, subscriptions, matching] = await Promise.all([
    get<ClusterStatus>("/clusters", {}, signal),
    get<ProblemReport>("/activities/problems", {}, signal),
    get<{ subscriptions: Lagging[] }>("/activities/subscriptions/lagging", { limit: 50 }, signal),
    get<{ count: number }>("/activities/topics/count", {}, signal),
    get<{ count: number }>("/activities/subscriptions/count", {}, signal),
    get<{ subscriptions: { subscription: string }[] }>(
      "/activities/subscriptions",
      { match: kInternalPrefix, limit: 1000 },
      signal,
    ),
  ]);
  return {
    cluster,
    report: withDiskForecasts(report, cluster.nodes),
    lagging: lagging.subscriptions.filter((row) => !isInternal(row)).slice(0, kLaggingRows),
    topics: topics.count,
    subscriptions: Math.max(0, subscriptions.count - matching.subscriptions.filter(isInternal).length),
  };
}

const kColumns: Column<Lagging>[] = [
  {
    title: "Subscription",
    cell: (row) => <Link to={["subscriptions", ...partsOf(row.topic), row.subscription]}>{row.subscription}</Link>,
  },
  {
    title: "Topic",
    cell: (row) => <Link to={["topics", ...partsOf(row.topic)]}>{shortName(partsOf(row.topic))}</Link>,
  },
  { title: "Lag", right: true, cell: (row) => count(row.lag_messages) },
  { title: "Oldest", right: true, cell: (row) => (row.lag_ms ? duration(row.lag_ms) : "–") },
  { title: "State", wide: true, cell: (row) => stateOf(row).description },
];

function Total({ number, thing, page }: { number: number; thing: string; page: string }) {
  return (
    <Link to={[page]}>
      <strong>{count(number)}</strong> <span>{number === 1 ? thing : `${thing}s`}</span>
    </Link>
  );
}

function OnlineNodes({ nodes }: Pick<ClusterStatus, "nodes">) {
  const online = nodes.filter((node) => node.alive && node.status !== "unknown");
  return (
    <Link to={["cluster"]}>
      <strong>{`${online.length} of ${nodes.length}`}</strong>{" "}
      <span>{nodes.length === 1 ? "node" : "nodes"} online</span>
    </Link>
  );
}

export function Overview() {
  const { data, problem } = usePolling("overview", load);
  return (
    <>
      <PageHeading title="Overview" />
      <ErrorBox problem={problem} />
      {data && (
        <>
          {!(problem && data.report.problems.length === 0) && <Problems report={data.report} />}
          <div className="figures">
            <OnlineNodes nodes={data.cluster.nodes} />
            <Total number={data.topics} thing="topic" page="topics" />
            <Total number={data.cluster.partitions} thing="partition" page="cluster" />
            <Total number={data.subscriptions} thing="subscription" page="subscriptions" />
            <Total number={data.report.waiting_dead_letters} thing="waiting dead letter" page="dead-letters" />
          </div>
          <HistoryCharts />
          <SectionHeading title="Subscriptions that are furthest behind" />
          <Table
            columns={kColumns}
            rows={data.lagging}
            rowKey={(row) => `${row.topic} ${row.subscription}`}
            empty="All subscriptions are caught up."
          />
        </>
      )}
    </>
  );
}
