// A topic as the HTTP API describes it.
import { bytes, counted, duration, subject } from "../shared/format";

export interface Partition {
  partition: number;
  main: number;
  replicas: number[];
  in_sync: number[];
  start_offset: number;
  committed_offset: number;
  bytes: number;
  note: string;
  holds: string[];
  lost: number;
  discarded: number;
  expired_dead_letters: number;
  local_start_offset: number;
  skipped_offsets?: number;
  uploaded_offset: number;
  remote_bytes: number;
  // It is missing if the topic has no key index.
  indexed_offset?: number | null;
  // It is missing unless the partition is a copy from Kafka.
  mirror?: string;
}

export interface TopicInfo {
  topic: string;
  topic_id: number;
  partition_count: number;
  compacted?: boolean;
  protected: boolean;
  read_only: boolean;
  partitions: Partition[];
}

export interface Retention {
  soft_ms: number | null;
  hard_ms: number | null;
  size_bytes: number | null;
}

export function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}

// Estimates the size of the messages that are only in the object store. `remote_bytes` also includes the backup of those
// on the disks.
export function tieredBytes({ start_offset, local_start_offset, uploaded_offset, remote_bytes }: Partition): number {
  if (local_start_offset <= start_offset) return 0;
  const uploaded = Math.max(uploaded_offset, local_start_offset) - start_offset;
  return Math.round((remote_bytes * (local_start_offset - start_offset)) / uploaded);
}

export function sizeText(local: number, tiered: number): string {
  return tiered > 0 ? `${bytes(local)} + ${bytes(tiered)} tiered` : bytes(local);
}

// Returns one sentence for each cause of message loss in these partitions.
export function lossesIn(partitions: Partition[]): string[] {
  const lost = sum(partitions, (partition) => partition.lost);
  const discarded = sum(partitions, (partition) => partition.discarded);
  const expired = sum(partitions, (partition) => partition.expired_dead_letters);
  return [
    lost > 0 ? `${subject(lost, "message", "was", "were")} lost to corruption.` : "",
    discarded > 0 ? `Failovers have discarded up to ${counted(discarded, "acknowledged message")}.` : "",
    expired > 0 ? `Retention has deleted ${counted(expired, "unhandled dead letter")}.` : "",
  ].filter(Boolean);
}

// Returns a text such as "7 d, 10.0 GB". The topic's "Settings" tab explains each limit.
export function retentionText(retention: Retention | null, compacted = false): string {
  const { soft_ms = null, hard_ms = null, size_bytes = null } = retention ?? {};
  const limits = [
    compacted ? "compacted" : "",
    hard_ms === null ? "" : duration(hard_ms),
    soft_ms === null ? "" : `${duration(soft_ms)} if acked`,
    size_bytes === null ? "" : `${bytes(size_bytes)} per partition`,
  ];
  return limits.filter(Boolean).join(", ") || "unlimited";
}
