// The server's REST interface, and who asks. Credentials stay in this tab: there is no cookie that
// the pages of others could use.

const kStored = "andyx-authorization";
const kTimeoutMs = 20_000;

export const session = Vue.observable({
  user: null, // the name; null: nobody in particular
  checked: false, // whether rights are checked
  refused: null, // why somebody has to sign in; null: nobody has to
  turn: 0, // rises when another one asks from now on
});

export class Problem extends Error {
  constructor({ title, detail, remedy, status }) {
    super(detail);
    Object.assign(this, { title, detail, remedy, status });
  }
}

function authorization() {
  return sessionStorage.getItem(kStored);
}

function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}

export function signIn({ name, password, token }) {
  const said = token ? `Bearer ${token.trim()}` : `Basic ${base64(`${name}:${password}`)}`;
  sessionStorage.setItem(kStored, said);
  session.refused = null;
  return whoAsks();
}

export function signOut() {
  sessionStorage.removeItem(kStored);
  session.user = null;
  return whoAsks();
}

export async function whoAsks() {
  const who = await ask("GET", "/node/users/role");
  session.user = who.user;
  session.checked = who.checked;
  session.refused = null;
  session.turn += 1;
}

function cutOff() {
  throw new Problem({ title: "cut_off", detail: "The response from the server was incomplete." });
}

async function send(method, path, { query = {}, body } = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== "" && value != null);
  const search = given.length > 0 ? `?${new URLSearchParams(given)}` : "";
  const headers = { "X-Requested-With": "console" };
  const said = authorization();
  if (said) headers.Authorization = said;
  let answer;
  try {
    answer = await fetch(`api/v3${path}${search}`, {
      method,
      headers,
      body: body === undefined ? undefined : JSON.stringify(body),
      signal: AbortSignal.timeout(kTimeoutMs),
    });
  } catch {
    throw new Problem({
      title: "unreachable",
      detail: "The server is not responding.",
      remedy: "Any data on this page is from the last successful request. The page keeps trying to refresh it.",
    });
  }
  if (answer.ok) return answer;
  const problem = await answer.json().catch(() => ({}));
  const refused = new Problem({
    title: problem.title ?? "error",
    detail: problem.detail ?? `The server responded with status ${answer.status}.`,
    remedy: problem.remedy,
    status: answer.status,
  });
  if (answer.status === 401 && authorization() === said) { // nobody has signed in meanwhile
    sessionStorage.removeItem(kStored); // tried once: others count the failures of this address
    session.refused = refused;
  }
  throw refused;
}

// What is below /api/v3, as JSON; null where the answer has none.
export async function ask(method, path, said) {
  const answer = await send(method, path, said);
  return answer.status === 204 ? null : answer.json().catch(cutOff);
}

export async function askBytes(path) {
  const answer = await send("GET", path);
  return new Uint8Array(await answer.arrayBuffer().catch(cutOff));
}

// "andyx://tenant/product/component/topic" and "tenant/product/component/topic".
export function partsOf(topic) {
  return topic.replace(/^andyx:\/\//, "").split("/");
}

const kLevels = ["tenants", "products", "components", "topics"];

// Of a level, or of a topic with all four names.
export function pathOf(names) {
  return names.map((name, i) => `/${kLevels[i]}/${encodeURIComponent(name)}`).join("");
}
