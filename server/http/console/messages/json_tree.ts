// Parses JSON for display. Unlike JSON.parse, it keeps the text of every name and value, so 64-bit
// numbers, escapes and repeated names appear as they are stored.

const kMaxDepth = 50;
const kToken = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s{}[\],:"]+/g;

export interface JsonScalar {
  kind: "string" | "number" | "literal";
  text: string;
}

export interface JsonContainer {
  kind: "object" | "array";
  // The number of tokens that precede the container in the document.
  position: number;
  // A name includes its quotes. It is null in an array.
  entries: { name: string | null; value: JsonNode }[];
}

export type JsonNode = JsonScalar | JsonContainer;

function isValid(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function nodeOf(token: string, position: number): JsonNode {
  if (token === "{" || token === "[") return { kind: token === "{" ? "object" : "array", position, entries: [] };
  if (token.startsWith('"')) return { kind: "string", text: token };
  return { kind: /^[tfn]/.test(token) ? "literal" : "number", text: token };
}

// Returns null unless the text is a JSON object or array with at most kMaxDepth levels.
export function parseJson(text: string): JsonContainer | null {
  if (!/^\s*[{[]/.test(text) || !isValid(text)) return null;
  const open: JsonContainer[] = [];
  let closed: JsonContainer | undefined;
  let name: string | null = null;
  for (const [position, token] of (text.match(kToken) ?? []).entries()) {
    const parent = open[open.length - 1];
    if (token === "}" || token === "]") {
      closed = open.pop();
    } else if (parent?.kind === "object" && name === null) {
      name = token;
    } else {
      const value = nodeOf(token, position);
      parent?.entries.push({ name, value });
      name = null;
      if ("entries" in value && open.push(value) > kMaxDepth) return null;
    }
  }
  return closed ?? null;
}
