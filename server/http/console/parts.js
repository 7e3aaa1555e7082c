// What the pages are made of.
import { ask, session } from "./ask.js";
import { states } from "./generated/states.js";

const kEveryMs = 5_000;

// ---- Asking again and again

// A page with a method load(): called at once, then every few seconds while somebody looks. What was
// loaded stays when a later call fails; `problem` says why it did.
export const refreshed = {
  data: () => ({ loaded: false, problem: null }),
  computed: { turn: () => session.turn },
  watch: {
    turn() {
      this.refresh();
    },
  },
  created() {
    this.look = () => document.hidden || this.refresh();
    document.addEventListener("visibilitychange", this.look);
    this.refresh();
  },
  beforeDestroy() {
    this.gone = true;
    clearTimeout(this.timer);
    document.removeEventListener("visibilitychange", this.look);
  },
  methods: {
    async refresh() {
      clearTimeout(this.timer);
      const run = (this.run ?? 0) + 1;
      this.run = run;
      let problem = null;
      try {
        await this.load();
      } catch (error) {
        problem = error;
      }
      if (this.gone || this.run !== run) return;
      this.problem = problem;
      this.loaded = this.loaded || !problem;
      clearTimeout(this.timer);
      this.timer = setTimeout(() => document.hidden || this.refresh(), kEveryMs);
    },
  },
};

// What a number was over the last minutes, for as long as this tab is open. By a clock that is never
// set.
const series = new Map();
const kMostSamples = 180;

export function record(name, value) {
  const samples = series.get(name) ?? [];
  const now = performance.now() / 1000;
  if (samples.length === 0 || now - samples.at(-1).at > 2) samples.push({ at: now, value });
  if (samples.length > kMostSamples) samples.shift();
  series.set(name, samples);
  return samples;
}

export function watchedSeconds(name) {
  const samples = series.get(name) ?? [];
  return samples.length === 0 ? 0 : samples.at(-1).at - samples[0].at;
}

// How much it changes each second; null: it was not watched for long enough.
export function slope(name, leastSeconds = 30) {
  const samples = series.get(name) ?? [];
  const seconds = watchedSeconds(name);
  return seconds < leastSeconds ? null : (samples.at(-1).value - samples[0].value) / seconds;
}

// ---- Showing

export function problemBox(h, problem) {
  if (!problem) return null;
  return h("div", { class: "box bad", attrs: { role: "alert" } }, [
    h("p", problem.message),
    problem.remedy ? h("p", { class: "remedy" }, problem.remedy) : null,
  ]);
}

// Returns { description, healthy } for a subscription or one of its partitions. For a code that is not
// in the table, `blocked` reports why the state is unavailable.
export function stateOf({ blocked, blocked_code }) {
  return states[blocked_code] ?? { description: blocked, healthy: false };
}

export function link(h, text, ...parts) {
  const at = parts.map((part) => encodeURIComponent(part)).join("/");
  return h("a", { attrs: { href: `#/${at}` } }, text);
}

// columns: [{ title, right, wide, cell(row) }]; `wide` ones are left out in a narrow window.
export function table(h, columns, rows, { key, empty }) {
  if (rows.length === 0) return h("p", { class: "empty" }, empty);
  const look = (column) => ({ class: { right: column.right, wide: column.wide } });
  return h("div", { class: "scroll", attrs: { tabindex: "0" } }, [
    h("table", [
      h("thead", [h("tr", columns.map((column) => h("th", look(column), column.title)))]),
      h(
        "tbody",
        rows.map((row) =>
          h("tr", { key: key(row) }, columns.map((column) => h("td", look(column), [column.cell(row)]))),
        ),
      ),
    ]),
  ]);
}

export function button(h, text, click, { danger = false, disabled = false } = {}) {
  const attrs = { type: "button", disabled };
  return h("button", { class: { danger }, attrs, on: { click } }, text);
}

// A line over the last minutes.
export function chart(h, samples, { label, text }) {
  const [width, height] = [600, 80];
  const most = Math.max(1, ...samples.map((sample) => sample.value));
  const begin = samples[0]?.at ?? 0;
  const span = Math.max(60, (samples.at(-1)?.at ?? 0) - begin);
  const drawn = samples.length === 1 ? [{ at: begin - span, value: samples[0].value }, ...samples] : samples;
  const points = drawn.map(({ at, value }) => {
    const x = width - ((samples.at(-1).at - at) / span) * width;
    return `${x.toFixed(1)},${(height - 2 - (value / most) * (height - 6)).toFixed(1)}`;
  });
  return h("figure", { class: "chart" }, [
    h("figcaption", [h("span", label), h("strong", text)]),
    h("svg", { attrs: { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", "aria-hidden": "true" } }, [
      h("polyline", { attrs: { points: points.join(" ") } }),
    ]),
  ]);
}

// Rows that come in parts, with a search: a page says `path`, `listName` and the other queries.
export const paged = {
  data: () => ({ match: "", before: [], after: "", next: null, rows: [] }),
  methods: {
    async loadRows(path, listName, query = {}) {
      const asked = { match: this.match, after: this.after };
      const answer = await ask("GET", path, { query: { limit: 50, ...asked, ...query } });
      if (asked.match !== this.match || asked.after !== this.after) return; // somebody went on
      this.rows = answer[listName];
      this.next = answer.next ?? null;
    },
    search(h, label) {
      const input = (event) => {
        this.match = event.target.value;
        this.before = [];
        this.after = "";
        clearTimeout(this.typing);
        this.typing = setTimeout(() => this.refresh(), 200);
      };
      const attrs = { type: "search", placeholder: label, "aria-label": label };
      return h("input", { class: "search", attrs, domProps: { value: this.match }, on: { input } });
    },
    pager(h) {
      if (!this.next && this.before.length === 0) return null;
      const turn = (change) => () => {
        change();
        this.refresh();
      };
      const back = turn(() => {
        this.after = this.before.pop();
      });
      const on = turn(() => {
        this.before.push(this.after);
        this.after = this.next;
      });
      return h("nav", { class: "pager", attrs: { "aria-label": "Pagination" } }, [
        button(h, "Previous", back, { disabled: this.before.length === 0 }),
        button(h, "Next", on, { disabled: !this.next }),
      ]);
    },
  },
};

// ---- Asking the user

export const dialog = Vue.observable({ asked: null, notice: "" });

// fields: [{ name, label, value, type, options, long, hint }]. `repeat`: what has to be typed first.
// `tells`: there is nothing to decide.
// run(values, goesOn) does it; what it returns is told. goesOn(): nobody has cancelled it.
export function askUser(question) {
  dialog.notice = "";
  dialog.asked = { fields: [], ...question };
}

// To another page of the console; what is told there stays.
export function goTo(at) {
  return new Promise((done) => {
    window.addEventListener("hashchange", () => Vue.nextTick(done), { once: true });
    location.hash = at;
  });
}

export const Dialog = {
  props: { asked: { type: Object, required: true } },
  data() {
    const values = Object.fromEntries(this.asked.fields.map((one) => [one.name, one.value ?? ""]));
    return { values, typed: "", busy: false, problem: null };
  },
  mounted() {
    this.$el.showModal();
  },
  methods: {
    isOpen() {
      return dialog.asked === this.asked;
    },
    close() {
      this.$el.close(); // gives the focus back
      if (this.isOpen()) dialog.asked = null;
    },
    async submit(event) {
      event.preventDefault();
      if (this.busy) return;
      this.busy = true;
      this.problem = null;
      try {
        const told = await this.asked.run(this.values, this.isOpen);
        if (this.isOpen()) dialog.notice = told ?? "";
        this.close();
        session.turn += 1; // what is shown may be another now
      } catch (error) {
        this.problem = error;
      } finally {
        this.busy = false;
      }
    },
    field(h, one) {
      const input = (event) => {
        this.values[one.name] = event.target.value;
      };
      const value = this.values[one.name];
      const attrs = { "aria-label": one.label, type: one.type ?? "text", min: one.min, required: one.required, step: one.step, autocomplete: one.autocomplete ?? "off", spellcheck: "false" };
      const control = one.options
        ? h("select", { attrs: { "aria-label": one.label, required: one.required }, on: { change: input } }, one.options.map((option) =>
            h("option", { domProps: { value: option, selected: option === value } }, option)))
        : h(one.long ? "textarea" : "input", { attrs, domProps: { value }, on: { input } });
      return h("label", [one.label, control, one.hint ? h("small", one.hint) : null]);
    },
  },
  render(h) {
    const { asked } = this;
    const repeat = asked.repeat && [
      h("label", [
        h("span", ["Type ", h("code", asked.repeat), " to confirm"]),
        h("input", {
          attrs: { autocomplete: "off", spellcheck: "false" },
          domProps: { value: this.typed },
          on: { input: (event) => { this.typed = event.target.value; } },
        }),
      ]),
    ];
    const disabled = this.busy || (Boolean(asked.repeat) && this.typed !== asked.repeat);
    return h("dialog", { on: { close: this.close } }, [
      h("form", { on: { submit: this.submit } }, [
        h("h2", asked.title),
        asked.text ? h("p", asked.text) : null,
        ...asked.fields.map((one) => this.field(h, one)),
        ...(repeat || []),
        problemBox(h, this.problem),
        h("div", { class: "buttons" }, [
          asked.tells ? null : button(h, "Cancel", this.close),
          h("button", { class: { main: !asked.danger, danger: asked.danger }, attrs: { type: "submit", disabled } },
            this.busy ? "…" : asked.action),
        ]),
      ]),
    ]);
  },
};
