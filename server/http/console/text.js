// Numbers, times and payloads as text.

export function count(number) {
  return Number(number).toLocaleString("en");
}

export function counted(number, thing) {
  return `${count(number)} ${thing}${number === 1 ? "" : "s"}`;
}

// Returns the start of a sentence whose verb agrees with the number: "1 replica is", "2 replicas are".
export function subject(number, thing, singularVerb, pluralVerb) {
  return `${counted(number, thing)} ${number === 1 ? singularVerb : pluralVerb}`;
}

export function bytes(number) {
  const units = ["B", "KB", "MB", "GB", "TB", "PB"];
  let unit = 0;
  while (number >= 999.5 && unit < units.length - 1) {
    number /= 1000;
    unit += 1;
  }
  return `${unit === 0 || number >= 99.5 ? Math.round(number) : number.toFixed(1)} ${units[unit]}`;
}

// "1 h 30 min"; of more than ten hours only these.
export function duration(ms) {
  const steps = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "min"],
    [1_000, "s"],
    [1, "ms"],
  ];
  const i = Math.max(0, steps.findIndex(([length]) => ms >= length));
  const [length, unit] = ms < 1 ? steps.at(-1) : steps[i];
  const whole = Math.floor(ms / length);
  const [less, smaller] = steps[i + 1] ?? [Infinity];
  const rest = Math.floor((ms % length) / less);
  const exact = whole < 10 && rest > 0 && smaller !== "ms";
  return `${whole} ${unit}${exact ? ` ${rest} ${smaller}` : ""}`;
}

const lengths = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
const sizes = { B: 1, KB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 };

// "7d" and "10GB" as numbers, and back; an empty text is null. Throws where it is neither.
function parsed(text, units, example) {
  if (text.trim() === "") return null;
  const [, number, unit] = text.match(/^\s*([\d.]+)\s*([a-z]*)\s*$/i) ?? [];
  const name = Object.keys(units).find((one) => one.toLowerCase() === unit?.toLowerCase());
  if (!name || Number.isNaN(Number(number))) throw new Error(`"${text}" is not valid. Enter a value such as ${example}.`);
  return Math.round(Number(number) * units[name]);
}
function written(number, units) {
  if (number === null || number === undefined) return "";
  const fits = Object.entries(units).filter(([, length]) => number % length === 0);
  const [name, length] = fits.reduce((one, other) => (other[1] > one[1] ? other : one));
  return `${number / length}${name}`;
}
export const readDuration = (text) => parsed(text, lengths, "7d, 12h or 30m");
export const writeDuration = (ms) => written(ms, lengths);
export const readSize = (text) => parsed(text, sizes, "10GB or 500MB");
export const writeSize = (number) => written(number, sizes);

// In the time of whoever looks.
export function time(iso) {
  const at = new Date(iso);
  const two = (number) => String(number).padStart(2, "0");
  const day = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
  return `${day} ${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
}

// "orders" for what is in default/default/default.
export function shortName(parts) {
  const inDefault = parts.length === 4 && parts.slice(0, 3).every((part) => part === "default");
  return inDefault ? parts[3] : parts.join("/");
}

const kMostDepth = 50;

// JSON on several lines; numbers stay as they were written. Null: it is none, or too deep to read.
export function indented(text) {
  try {
    if (typeof JSON.parse(text) !== "object") return null;
  } catch {
    return null;
  }
  let out = "";
  let depth = 0;
  let deepest = 0;
  const line = () => `\n${"  ".repeat(depth)}`;
  const tokens = text.match(/"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g);
  tokens.forEach((token, i) => {
    const opens = token === "{" || token === "[";
    const closes = token === "}" || token === "]";
    const empty = closes && (tokens[i - 1] === "{" || tokens[i - 1] === "[");
    if (closes) depth -= 1;
    if (closes && !empty) out += line();
    out += token === ":" ? ": " : token;
    if (opens) depth += 1;
    deepest = Math.max(deepest, depth);
    if (deepest > kMostDepth) return;
    const nextCloses = tokens[i + 1] === "}" || tokens[i + 1] === "]";
    if (token === "," || (opens && !nextCloses)) out += line();
  });
  return deepest > kMostDepth ? null : out;
}

// "00000010  61 62 63 …  abc"
export function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = [...data.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const letters = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : "·"));
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex.padEnd(47)}  ${letters.join("")}`);
  }
  return lines.join("\n");
}

export function fromBase64(text) {
  return Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
}

// A queue has only one mode, so its mode is not shown.
export function kindOf(subscription) {
  return ["queue", "kafka-group"].includes(subscription.type) ? subscription.type : `${subscription.type}, ${subscription.mode}`;
}

// Returns the delivery settings that are turned on, each after a semicolon.
export function retriesOf({ ack_timeout_ms, backoff_ms, max_deliveries }) {
  const parts = [
    ack_timeout_ms && `ack timeout ${duration(ack_timeout_ms)}`,
    backoff_ms && `back-off from ${duration(backoff_ms)}`,
    max_deliveries && `dead letter after ${counted(max_deliveries, "failure")}`,
  ];
  return parts.filter(Boolean).map((part) => `; ${part}`).join("");
}
