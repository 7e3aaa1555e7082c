// The page of the cluster's nodes.
import { request } from "../shared/api";
import { ErrorBox, PageHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { bytes, count, counted, duration, subject } from "../shared/format";
import { useGet } from "../shared/polling";
import { Link } from "../shared/router";
import { type Column, Table } from "../shared/table";
import { type ClusterNode, type ClusterStatus, rateText } from "./cluster_status";
import { NodeActions, NodeState } from "./node_actions";
import { NodeProblems } from "./problems";

function toggleBalancing({ balancing_paused: paused }: ClusterStatus) {
  const action = paused ? "Resume" : "Pause";
  openDialog({
    title: `${action} balancing?`,
    text: "Balancing distributes replicas and mains (leaders) evenly across the nodes.",
    action,
    async run() {
      await request("PUT", "/clusters/balancing", { body: { paused: !paused } });
    },
  });
}

function Disk({ node: { disk_bytes: used, disk_free_bytes: free } }: { node: ClusterNode }) {
  if (used === null || free === null) return "–";
  return (
    <>
      {bytes(used)} used<small className="detail">{bytes(free)} free</small>
    </>
  );
}

function columnsOf(nodes: ClusterNode[]): Column<ClusterNode>[] {
  const zone: Column<ClusterNode> = { title: "Zone", cell: (node) => node.zone ?? "–" };
  return [
    {
      title: "Node",
      cell: (node) => (
        <>
          <Link to={["cluster", node.node_id]}>Node {node.node_id}</Link>
          <small className="detail">{`${node.host}:${node.port}`}</small>
        </>
      ),
    },
    { title: "State", cell: (node) => <NodeState node={node} /> },
    ...(nodes.some((node) => node.zone) ? [zone] : []),
    { title: "Version", cell: (node) => node.server_version ?? "–" },
    { title: "Mains, replicas", right: true, cell: (node) => `${count(node.mains)}, ${count(node.copies)}` },
    { title: "In", right: true, cell: (node) => rateText(node.in_rate) },
    { title: "Out", right: true, cell: (node) => rateText(node.out_rate) },
    { title: "Disk", right: true, cell: (node) => <Disk node={node} /> },
    { title: "", cell: (node) => <NodeActions node={node} /> },
  ];
}

function describeMoves({ remaining, move_rate: rate }: ClusterStatus): string {
  const limit = rate > 0 ? `Moves are limited to ${bytes(rate)}/s for each node. ` : "";
  if (remaining.replicas === 0) return limit;
  const time = remaining.seconds === null ? "" : `, about ${duration(remaining.seconds * 1000)}`;
  return `Left to move: ${counted(remaining.replicas, "replica")}, ${bytes(remaining.bytes)}${time}. ${limit}`;
}

export function Cluster() {
  const { data: cluster, problem } = useGet<ClusterStatus>("/clusters");
  return (
    <>
      <PageHeading title="Cluster">
        {cluster && (
          <Button needs="operate" onClick={() => toggleBalancing(cluster)}>
            {cluster.balancing_paused ? "Resume balancing" : "Pause balancing"}
          </Button>
        )}
      </PageHeading>
      <ErrorBox problem={problem} />
      {cluster && (
        <>
          <p className="about">
            The cluster is {cluster.status} and has {counted(cluster.partitions, "partition")}.{" "}
            {cluster.moves > 0 && `${subject(cluster.moves, "replica", "is", "are")} being moved. `}
            {describeMoves(cluster)}
            Feature level: {cluster.feature_level}. Metadata store: {cluster.metadata_store || "unknown"}.
          </p>
          <NodeProblems />
          <Table columns={columnsOf(cluster.nodes)} rows={cluster.nodes} rowKey={(node) => node.node_id} />
        </>
      )}
    </>
  );
}
