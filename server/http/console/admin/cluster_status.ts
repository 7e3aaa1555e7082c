// The response of /clusters.
import { bytes } from "../shared/format";

export interface ClusterNode {
  node_id: number;
  host: string;
  port: number;
  status: string;
  alive: boolean;
  draining: boolean;
  controller: boolean;
  roles: string[];
  zone?: string | null;
  server_version: string | null;
  note: string;
  verdict: string | null;
  evidence: string | null;
  demoted_by_operator: boolean;
  unreachable_from: number[];
  connect_error: string | null;
  mains: number;
  copies: number;
  // These are null if the node has not reported them.
  in_rate: number | null;
  out_rate: number | null;
  disk_bytes: number | null;
  disk_free_bytes: number | null;
}

export interface ClusterStatus {
  status: string;
  partitions: number;
  moves: number;
  balancing_paused: boolean;
  move_rate: number;
  remaining: { replicas: number; bytes: number; seconds: number | null };
  feature_level: number;
  metadata_store: string;
  nodes: ClusterNode[];
}

export const rateText = (rate: number | null) => (rate === null ? "–" : `${bytes(rate)}/s`);
