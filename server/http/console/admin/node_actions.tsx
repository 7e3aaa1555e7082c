// The state and the buttons of a node, on the cluster's page and on its own.
import { get, request, toProblem } from "../shared/api";
import { ErrorBox } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { sentence } from "../shared/format";
import { goTo } from "../shared/router";
import type { ClusterNode, ClusterStatus } from "./cluster_status";

function toggleDraining({ node_id: id, draining }: ClusterNode) {
  const action = draining ? "Stop draining" : "Drain";
  openDialog({
    title: `${action} node ${id}?`,
    text: draining
      ? "Replicas can then be placed on the node again."
      : "The node's replicas will move to other nodes. After that, you can remove it.",
    action,
    async run() {
      const { nodes } = await request<ClusterStatus>("PUT", `/clusters/nodes/${id}`, { body: { draining: !draining } });
      if (draining) return `Node ${id} accepts replicas again.`;
      const note = nodes.find((node) => node.node_id === id)?.note;
      return note
        ? `Node ${id} is marked for draining. ${note}`
        : `The replicas of node ${id} are moving to other nodes.`;
    },
  });
}

function toggleDemotion({ node_id: id, demoted_by_operator: demoted }: ClusterNode) {
  const action = demoted ? "Stop demoting" : "Demote";
  openDialog({
    title: `${action} node ${id}?`,
    text: demoted
      ? "The node then gets mains (leaders) again, unless it is sick."
      : "The node's mains (leaders) will move to other nodes. Its replicas stay where they are.",
    action,
    async run() {
      await request("PUT", `/clusters/nodes/${id}/demotion`, { body: { demoted: !demoted } });
      return demoted ? `Node ${id} may lead partitions again.` : `The mains of node ${id} are moving to other nodes.`;
    },
  });
}

async function showStopAdvice({ node_id: id }: ClusterNode) {
  const text = await get<{ safe: boolean; why: string }>(`/clusters/nodes/${id}/stop-advice`).then(
    ({ safe, why }) => (safe ? "Yes. The cluster keeps working without this node." : `No: ${sentence(why)}`),
    (error: unknown) => <ErrorBox problem={toProblem(error)} />,
  );
  openDialog({ title: `Is it safe to stop node ${id}?`, text, action: "Close" });
}

function removeNode({ node_id: id }: ClusterNode) {
  openDialog({
    title: `Remove node ${id}?`,
    text: "A node can be removed once it holds no replicas. Stop the node after you remove it.",
    confirm: String(id),
    action: "Remove node",
    danger: true,
    async run() {
      await request("DELETE", `/clusters/nodes/${id}`);
      goTo(["cluster"]);
      return `Node ${id} was removed.`;
    },
  });
}

export function NodeState({ node }: { node: ClusterNode }) {
  const status = node.alive ? node.status : "offline";
  const up = ["online", "draining", "demoted", "disconnecting"].includes(status);
  const details = [
    node.evidence && node.verdict,
    node.unreachable_from.length > 0 &&
      `not reached by ${node.unreachable_from.map((id) => `node ${id}`).join(" and ")}`,
    node.connect_error && "accepts no new connection",
    node.draining && status !== "draining" && "draining",
    node.controller && "controller",
    node.note && "needs attention",
  ];
  const degraded = [node.note, node.evidence, node.connect_error, node.unreachable_from.length].some(Boolean);
  return (
    <>
      <span className={!up ? "state down" : degraded ? "state degraded" : "state"}>{status}</span>
      <small className="detail">{details.filter(Boolean).join(", ")}</small>
    </>
  );
}

export function NodeActions({ node }: { node: ClusterNode }) {
  return (
    <span className="actions">
      {node.alive && <Button onClick={() => void showStopAdvice(node)}>Safe to stop?</Button>}
      {(node.alive || node.demoted_by_operator) && (
        <Button needs="operate" onClick={() => toggleDemotion(node)}>
          {node.demoted_by_operator ? "Stop demoting" : "Demote"}
        </Button>
      )}
      <Button needs="operate" onClick={() => toggleDraining(node)}>
        {node.draining ? "Stop draining" : "Drain"}
      </Button>
      {node.draining && (
        <Button danger needs="operate" onClick={() => removeNode(node)}>
          Remove
        </Button>
      )}
    </span>
  );
}
