// The problems on the overview and on the pages of nodes. The server reports each cause once, together with its effects.
import { useState } from "react";
import { partsOf } from "../shared/api";
import { Button } from "../shared/button";
import { bytes, duration, subject } from "../shared/format";
import { useGet } from "../shared/polling";
import { hrefOf } from "../shared/router";
import type { ClusterNode } from "./cluster_status";
import { forecastFullDisk } from "./disk_forecast";

const kInitiallyShown = 5;
const kBackupCodes = [
  "backup_failing",
  "object_damaged",
  "reader_stuck",
  "sweep_stalled",
  "verification_stalled",
  "backup_state_unknown",
];

interface ClusterProblem {
  id: string;
  code: string;
  severity: "error" | "warning";
  summary: string;
  effects: string[];
  remedy: string;
  nodes: number[];
  topic?: string;
  subscription?: string;
  muted_until?: string | null;
}

// The response of /activities/problems.
export interface ProblemReport {
  problems: ClusterProblem[];
  omitted: number;
  waiting_dead_letters: number;
}

// Adds a problem for each disk that is filling up. It replaces the server's warning about the same disk.
export function withDiskForecasts(report: ProblemReport, nodes: ClusterNode[]): ProblemReport {
  let { problems } = report;
  for (const { node_id: id, alive, disk_bytes: used, disk_free_bytes: free } of nodes) {
    const remainingMs = alive && used && free !== null ? forecastFullDisk(id, free) : undefined;
    if (remainingMs === undefined) continue;
    const forecast: ClusterProblem = {
      id: `disk_forecast:${id}`,
      code: "disk_forecast",
      severity: "error",
      summary: `The disk of node ${id} has ${bytes(free ?? 0)} free and will be full in about ${duration(remainingMs)} at the current rate.`,
      effects: [],
      remedy: "Add disk space, shorten the retention, or delete subscriptions that are no longer needed.",
      nodes: [id],
    };
    problems = [forecast, ...problems.filter(({ code, nodes }) => code !== "low_disk" || !nodes.includes(id))];
  }
  return { ...report, problems };
}

function detailsOf({ code, nodes, topic, subscription }: ClusterProblem): string {
  if (kBackupCodes.includes(code)) return hrefOf(["backups"]);
  if (code === "open_transaction") return hrefOf(["transactions"]);
  if (code === "partitioner_mismatch" && !topic) return hrefOf(["topics"]);
  if (!topic) return hrefOf(["cluster", ...(nodes.length === 1 ? nodes : [])]);
  const parts = partsOf(topic);
  if (code === "dead_letters") return hrefOf(["dead-letters"], { match: parts.at(-1) });
  if (code.startsWith("mirror_")) return hrefOf(["topics", ...parts, "partitions"]);
  return hrefOf(subscription ? ["subscriptions", ...parts, subscription] : ["topics", ...parts]);
}

function Banner({ problem, page }: { problem: ClusterProblem; page?: string }) {
  const details = detailsOf(problem);
  const alarming = problem.severity === "error" ? "box bad" : "box warn";
  return (
    <div className={problem.muted_until ? "box" : alarming}>
      <p>
        <strong>{problem.summary}</strong> {details !== page && <a href={details}>Details</a>}
      </p>
      {problem.effects.length > 0 && (
        <ul>
          {problem.effects.map((effect) => (
            <li key={effect}>{effect}</li>
          ))}
        </ul>
      )}
      {problem.remedy && <p className="remedy">{problem.remedy}</p>}
      {problem.muted_until && <p className="about">It is muted until {problem.muted_until}.</p>}
    </div>
  );
}

export function Problems({ report: { problems, omitted } }: { report: ProblemReport }) {
  const [expanded, setExpanded] = useState(false);
  if (problems.length === 0) {
    return (
      <div className="box good" role="status">
        No problems found.
      </div>
    );
  }
  const shown = expanded ? problems : problems.slice(0, kInitiallyShown);
  const hidden = problems.length - shown.length + omitted;
  return (
    <section aria-label="What needs attention">
      {shown.map((problem) => (
        <Banner key={problem.id} problem={problem} />
      ))}
      {hidden > 0 && (
        <p className="about">
          {subject(hidden, "more problem", "is", "are")} not shown.{" "}
          {!expanded && (
            <Button plain onClick={() => setExpanded(true)}>
              Show more
            </Button>
          )}
        </p>
      )}
    </section>
  );
}

// Shows the problems of one node, or those of the cluster and all its nodes.
export function NodeProblems({ node }: { node?: number }) {
  const { data } = useGet<ProblemReport>("/activities/problems");
  const cluster = hrefOf(["cluster"]);
  const shown = (data?.problems ?? []).filter((problem) =>
    node === undefined ? detailsOf(problem).startsWith(cluster) : problem.nodes.includes(node),
  );
  if (shown.length === 0) return null;
  return (
    <section aria-label="What needs attention">
      {shown.map((problem) => (
        <Banner key={problem.id} problem={problem} page={node === undefined ? cluster : hrefOf(["cluster", node])} />
      ))}
    </section>
  );
}
