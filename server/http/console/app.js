// Where one is, what is there, and who asks.
import { session, signIn, signOut, whoAsks } from "./ask.js";
import { Cluster } from "./cluster.js";
import { Levels } from "./levels.js";
import { Overview } from "./overview.js";
import { Dialog, askUser, dialog } from "./parts.js";
import { DeadLetters, Subscription, Subscriptions } from "./subscriptions.js";
import { Topic } from "./topic.js";
import { Producers, Topics } from "./topics.js";

// By the first word behind "#/"; `one` shows what the words behind it name.
const pages = [
  { at: "", title: "Overview", page: Overview },
  { at: "topics", title: "Topics", page: Topics, one: Topic },
  { at: "subscriptions", title: "Subscriptions", page: Subscriptions, one: Subscription },
  { at: "dead-letters", title: "Dead letters", page: DeadLetters },
  { at: "producers", title: "Producers", page: Producers },
  { at: "cluster", title: "Cluster", page: Cluster },
  { at: "levels", title: "Settings and tokens", page: Levels, one: Levels },
];

function place() {
  const names = location.hash.replace(/^#\/?/, "").split("/");
  try {
    return names.map(decodeURIComponent);
  } catch {
    return names; // "%" as somebody typed it
  }
}

function askWho() {
  const fields = [
    { name: "name", label: "User", autocomplete: "username" },
    { name: "password", label: "Password", type: "password", autocomplete: "current-password" },
    { name: "token", label: "Token (instead of a user and password)", type: "password", hint: "KEY:SECRET, or a token from your identity provider" },
  ];
  askUser({ title: "Sign in", text: session.refused?.detail, fields, action: "Sign in", run: signIn });
}

new Vue({
  el: "#app",
  data: { names: place(), dialog, session },
  watch: {
    "session.refused"(refused) {
      if (refused && !dialog.asked) askWho();
    },
    names: {
      immediate: true,
      handler([at]) {
        dialog.notice = "";
        const page = pages.find((one) => one.at === at);
        document.title = at && page ? `${page.title} · Andy X` : "Andy X";
      },
    },
  },
  created() {
    window.addEventListener("hashchange", () => {
      this.names = place();
      window.scrollTo(0, 0);
    });
    window.addEventListener("keydown", (event) => {
      const typing = /^(INPUT|TEXTAREA|SELECT)$/.test(event.target.tagName);
      if (event.key !== "/" || typing || event.ctrlKey || event.metaKey) return;
      const search = document.querySelector("input[type=search]");
      if (!search) return;
      event.preventDefault();
      search.focus();
    });
    whoAsks().catch(() => {}); // the page below says what is wrong
  },
  methods: {
    who(h) {
      if (!session.checked && !session.user && !session.refused) return null;
      const out = { attrs: { type: "button" }, class: "plain", on: { click: () => signOut().catch(() => {}) } };
      const into = { attrs: { type: "button" }, class: "plain", on: { click: askWho } };
      return session.user
        ? h("span", { class: "who" }, [session.user, h("button", out, "Sign out")])
        : h("span", { class: "who" }, [h("button", into, "Sign in")]);
    },
  },
  render(h) {
    const [at, ...names] = this.names;
    const found = pages.find((one) => one.at === at);
    const component = names.length > 0 && names[0] !== "" ? found?.one : found?.page;
    const navigation = pages.map((one) =>
      h("a", { attrs: { href: `#/${one.at}`, "aria-current": one === found ? "page" : null } }, one.title),
    );
    return h("div", { class: "all" }, [
      h("header", [
        h("a", { class: "brand", attrs: { href: "#/" } }, [h("img", { attrs: { src: "console/icon.svg", alt: "" } }), "Andy X"]),
        h("nav", { attrs: { "aria-label": "Pages" } }, navigation),
        this.who(h),
      ]),
      h("main", [
        dialog.notice ? h("div", { class: "box good", attrs: { role: "status" } }, dialog.notice) : null,
        component
          ? h(component, { key: [session.user, ...this.names].join("/"), props: { names } })
          : h("p", { class: "empty" }, "This page does not exist. Choose a page from the menu above."),
      ]),
      dialog.asked ? h(Dialog, { key: dialog.asked.title, props: { asked: dialog.asked } }) : null,
    ]);
  },
});
