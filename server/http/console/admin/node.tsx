// The page of a node, with its disks.
import type { Problem } from "../shared/api";
import { ErrorBox, PageHeading, SectionHeading } from "../shared/boxes";
import { bytes, count, duration, sentence, time } from "../shared/format";
import { useGet } from "../shared/polling";
import { Link } from "../shared/router";
import { type Column, Table } from "../shared/table";
import { Figures } from "../topics/figures";
import { type ClusterNode, type ClusterStatus, rateText } from "./cluster_status";
import { NodeActions, NodeState } from "./node_actions";
import { NodeProblems } from "./problems";

interface Disk {
  directory: string;
  state: string;
  fsync: boolean;
  replicas: number;
  disk_bytes: number;
  free_bytes: number;
  problem: string;
  remedy: string;
  // When everything on the disk was last checked against its checksums, or 0.
  scrubbed_us: number;
}

interface NodeStatus {
  uptime_ms: number;
  rss_bytes: number;
  connections: number;
  storage: Disk[];
}

// A disk that is offline reports zeros.
const hasSizes = (disk: Disk) => disk.disk_bytes + disk.free_bytes > 0;

function DiskState({ disk }: { disk: Disk }) {
  if (disk.state !== "serving") return <span className="state down">{disk.state}</span>;
  if (disk.problem) return <span className="state degraded">serving, with a problem</span>;
  if (!disk.fsync) return <span className="state degraded">serving, without fsync</span>;
  return <span className="state">serving</span>;
}

const kColumns: Column<Disk>[] = [
  { title: "Directory", cell: (disk) => <span className="name">{disk.directory}</span> },
  {
    title: "State",
    long: true,
    cell: (disk) => (
      <>
        <DiskState disk={disk} />
        {disk.problem && (
          <small className="detail">
            {sentence(disk.problem)} {sentence(disk.remedy)}
          </small>
        )}
      </>
    ),
  },
  { title: "Replicas", right: true, cell: (disk) => count(disk.replicas) },
  { title: "Used", right: true, cell: (disk) => (hasSizes(disk) ? bytes(disk.disk_bytes) : "–") },
  { title: "Free", right: true, cell: (disk) => (hasSizes(disk) ? bytes(disk.free_bytes) : "–") },
  {
    title: "Last scrub",
    right: true,
    long: true,
    cell: ({ scrubbed_us: at }) => (at === 0 ? "not yet" : time(at / 1_000)),
  },
];

function Disks({ node: { node_id: id }, disks }: { node: ClusterNode; disks: Disk[] }) {
  return (
    <>
      <Table columns={kColumns} rows={disks} rowKey={(disk) => disk.directory} />
      <p className="about">
        Disks on the same file system each show their share of its free space. To add a disk, run{" "}
        <code>andyx-cli cluster disk add {id} DIRECTORY</code>.
      </p>
    </>
  );
}

// `unreachable` is set if `node` is outdated.
function Details({ node, unreachable }: { node: ClusterNode; unreachable?: Problem }) {
  const { data, problem } = useGet<NodeStatus>(node.alive ? `/clusters/nodes/${node.node_id}` : null);
  // An earlier response would show the disks of a failed node as serving.
  const status = node.alive && !problem && !unreachable ? data : undefined;
  const facts = [
    `${node.host}:${node.port}`,
    node.zone && `zone ${node.zone}`,
    node.server_version && `version ${node.server_version}`,
    `roles: ${node.roles.join(", ")}`,
  ];
  return (
    <>
      <p className="about">{facts.filter(Boolean).join("; ")}</p>
      <Figures
        figures={{
          State: unreachable ? "unknown" : <NodeState node={node} />,
          Uptime: status ? duration(status.uptime_ms) : "–",
          "Mains, replicas": `${count(node.mains)}, ${count(node.copies)}`,
          Connections: status ? count(status.connections) : "–",
          Memory: status ? bytes(status.rss_bytes) : "–",
          In: rateText(node.in_rate),
          Out: rateText(node.out_rate),
        }}
      />
      <NodeProblems node={node.node_id} />
      <SectionHeading title="Disks" />
      {node.alive && !unreachable && <ErrorBox problem={problem} />}
      {status && <Disks node={node} disks={status.storage} />}
      {!node.alive && (
        <p className="empty">
          The node is offline, so the state of its disks is unknown. Check its log, and start it again. If it is
          permanently lost, drain it and then remove it.
        </p>
      )}
      {node.alive && (problem ?? unreachable) && (
        <p className="empty">The state of the disks is unknown. Check that the node is running and reachable.</p>
      )}
    </>
  );
}

export function Node({ names: [id = ""] }: { names: string[] }) {
  const { data: cluster, problem } = useGet<ClusterStatus>("/clusters");
  const node = cluster?.nodes.find((each) => String(each.node_id) === id);
  const title = (
    <>
      Node {id}{" "}
      <small>
        of the <Link to={["cluster"]}>cluster</Link>
      </small>
    </>
  );
  return (
    <>
      <PageHeading title={title}>{node && <NodeActions node={node} />}</PageHeading>
      <ErrorBox problem={problem} />
      {node && <Details node={node} unreachable={problem} />}
      {cluster && !node && (
        <p className="empty">
          The cluster has no such node. Select one from the <Link to={["cluster"]}>list of nodes</Link>.
        </p>
      )}
    </>
  );
}
