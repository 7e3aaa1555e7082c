// The state of backups, on the cluster page.
import { SectionHeading } from "../shared/boxes";
import { bytes, duration, sentence } from "../shared/format";
import type { Identity } from "../shared/permissions";
import { useGet } from "../shared/polling";

// Every request for the status asks all nodes, and can appear in the audit log.
const kIntervalMs = 30_000;

interface BackupStatus {
  configured: boolean;
  age_ms: number | null;
  pending_bytes: number;
  verified_age_ms: number | null;
  problem: { message: string; remedy: string } | null;
}

// Shows nothing if the cluster has no object store, or if the user may not operate the cluster.
export function Backups() {
  const allowed = useGet<Identity>("/whoami", {}, kIntervalMs).data?.can.operate;
  const polled = useGet<BackupStatus>(allowed ? "/clusters/backups/status" : null, {}, kIntervalMs);
  if (!allowed || !polled.data?.configured) return null;
  const { age_ms: age, pending_bytes: pending, verified_age_ms: verified, problem } = polled.data;
  const last = age === null ? "There is no backup yet." : `The last backup is ${duration(age)} old.`;
  const check = verified === null ? "" : ` Its objects were last verified ${duration(verified)} ago.`;
  return (
    <>
      <SectionHeading title="Backups" />
      <p className="about">
        {polled.problem ? "The state of backups is unavailable." : `${last} Pending: ${bytes(pending)}.${check}`}
      </p>
      {problem && (
        <div className="box warn">
          <p>Problem: {sentence(problem.message)}</p>
          <p>{problem.remedy}</p>
        </div>
      )}
    </>
  );
}
