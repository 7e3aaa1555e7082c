// Groups the settings by purpose.

// A setting that no pattern matches is shown under kOther, so that a new one is never hidden.
const kGroups: [title: string, keys: RegExp][] = [
  ["Protection", /^(protected|protect-dead-letters|read-only|retention-start)$/],
  ["Messages", /^(max-message-bytes|dedup-window-ms|timestamp-type|schema-validation|tolerated-lag-ms)$/],
  ["Replication", /^(min-acks|min-in-sync|unclean-election)$/],
  ["Keys and compaction", /^(partitioner|key-index|cleanup-policy|min-dirty-ratio)$|tombstone|compaction/],
  ["Backups and tiered storage", /^(backup|tiering)$|^local-retention-/],
  ["Automatic creation", /-auto-create$|^default-partitions$/],
  ["Security", /^(encryption|authorization|user-names)$/],
  ["Quotas", /^quota-/],
];
const kOther = "Other";

const titleOf = (key: string) => kGroups.find(([, keys]) => keys.test(key))?.[0] ?? kOther;

// Returns the groups that have at least one of the settings.
export function groupSettings<Row extends { key: string }>(settings: readonly Row[]) {
  return [...kGroups.map(([title]) => title), kOther]
    .map((title) => ({ title, rows: settings.filter(({ key }) => titleOf(key) === title) }))
    .filter(({ rows }) => rows.length > 0);
}
