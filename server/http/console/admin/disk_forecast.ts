// Estimates when a node's disk will be full, from the free space that this tab has observed.

const kMaxSamples = 180;
const kMinObservedMs = 60_000;
// A forecast reaches at most this many times as far ahead as the disk has been observed.
const kHorizon = 60;

const samplesByNode = new Map<number, { atMs: number; freeBytes: number }[]>();

// Records a node's free space. Returns the time until none is left, or undefined if that is not foreseeable.
export function forecastFullDisk(nodeId: number, freeBytes: number): number | undefined {
  const latest = { atMs: performance.now(), freeBytes };
  const samples = [...(samplesByNode.get(nodeId) ?? []), latest].slice(-kMaxSamples);
  samplesByNode.set(nodeId, samples);
  const [oldest = latest] = samples;
  const observedMs = latest.atMs - oldest.atMs;
  const usedBytes = oldest.freeBytes - freeBytes;
  if (observedMs < kMinObservedMs || usedBytes <= 0) return undefined;
  const remainingMs = (freeBytes / usedBytes) * observedMs;
  return remainingMs < kHorizon * observedMs ? remainingMs : undefined;
}
