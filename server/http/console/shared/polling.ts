// Keeps the data of a page current.
import { useEffect, useRef, useState } from "react";
import { type Problem, type Query, get, queryString, toProblem } from "./api";
import { Store, useStore } from "./store";

const kIntervalMs = 5_000;

// Increases whenever all loaded data may be out of date.
export const revision = new Store(0);

export function refreshAll() {
  revision.set(revision.get() + 1);
}

export interface Polled<T> {
  // The last result. It remains if a later request fails, and while a new key is loading.
  data?: T;
  // The reason why the last request failed.
  problem?: Problem;
}

// Calls `load` immediately, whenever `key` changes, after refreshAll(), and at intervals while the tab
// is visible. `key` must identify everything that `load` depends on. If it is null, nothing is loaded.
export function usePolling<T>(
  key: string | null,
  load: (signal: AbortSignal) => Promise<T>,
  intervalMs = kIntervalMs,
): Polled<T> {
  const [state, setState] = useState<Polled<T>>({});
  const currentRevision = useStore(revision);
  const latest = useRef({ load, intervalMs });
  useEffect(() => {
    latest.current = { load, intervalMs };
  });
  useEffect(() => {
    if (key === null) return;
    const controller = new AbortController();
    const { signal } = controller;
    let timer: number | undefined;
    let loading = false;
    async function poll() {
      clearTimeout(timer);
      loading = true;
      const result = await latest.current.load(signal).then(
        (data): Polled<T> => ({ data, problem: undefined }),
        (error: unknown): Polled<T> => ({ problem: toProblem(error) }),
      );
      loading = false;
      if (signal.aborted) return;
      setState((previous) => ({ ...previous, ...result }));
      timer = setTimeout(pollIfVisible, latest.current.intervalMs);
    }
    function pollIfVisible() {
      if (!document.hidden && !loading) void poll();
    }
    document.addEventListener("visibilitychange", pollIfVisible, { signal });
    void poll();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [key, currentRevision]);
  return state;
}

// Polls one path of the API. If the path is null, nothing is loaded.
export function useGet<T>(path: string | null, query: Query = {}, intervalMs?: number): Polled<T> {
  const key = path === null ? null : path + queryString(query);
  return usePolling(key, (signal) => get<T>(path ?? "", query, signal), intervalMs);
}
