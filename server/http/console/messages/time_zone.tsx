// The time zone in which messages and charts show times. The browser remembers the choice.
import { Store, useStore } from "../shared/store";

export type TimeZone = "local" | "utc";

const kStorageKey = "andyx-time-zone";
const timeZone = new Store<TimeZone>(localStorage.getItem(kStorageKey) === "utc" ? "utc" : "local");
timeZone.subscribe(() => localStorage.setItem(kStorageKey, timeZone.get()));

export function useTimeZone(): TimeZone {
  return useStore(timeZone);
}

export function zoneName(zone: TimeZone): string {
  return zone === "utc" ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone;
}

// Returns "2030-01-31 12:00:00.250", or an empty string if the time is not valid.
export function formatTime(time: string | number, zone: TimeZone): string {
  const date = new Date(time);
  const shifted = new Date(date.getTime() - (zone === "utc" ? 0 : date.getTimezoneOffset() * 60_000));
  return Number.isNaN(shifted.getTime()) ? "" : shifted.toISOString().slice(0, -1).replace("T", " ");
}

// Converts an RFC 3339 time to the value of a datetime-local input.
export function toTimeInput(time: string, zone: TimeZone): string {
  return formatTime(time, zone).slice(0, 19).replace(" ", "T");
}

// Converts the value of a datetime-local input to RFC 3339, or to an empty string if it is incomplete.
export function fromTimeInput(value: string, zone: TimeZone): string {
  const date = new Date(zone === "utc" ? `${value}Z` : value);
  return Number.isNaN(date.getTime()) ? "" : date.toISOString().replace(".000Z", "Z");
}

export function TimeZoneSwitch() {
  const zone = useTimeZone();
  return (
    <select
      className="time-zone"
      aria-label="Time zone"
      value={zone}
      onChange={(event) => timeZone.set(event.target.value === "utc" ? "utc" : "local")}
    >
      <option value="local">Local time ({zoneName("local")})</option>
      <option value="utc">UTC</option>
    </select>
  );
}
