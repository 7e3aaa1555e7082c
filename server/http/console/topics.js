// Lists over all topics: the topics, and their named producers.
import { ask, partsOf, pathOf } from "./ask.js";
import { askUser, button, link, paged, problemBox, refreshed, table } from "./parts.js";
import { count, counted, shortName } from "./text.js";

function createTopic() {
  const fields = [
    { name: "topic", label: "Name", hint: "A name such as orders, or a full path such as tenant/product/component/orders" },
    { name: "partitions", label: "Partitions", type: "number", min: 1, value: "1" },
    { name: "copies", label: "Replication factor", type: "number", min: 1, hint: "If empty, 3 or the number of nodes, whichever is smaller" },
  ];
  askUser({
    title: "New topic",
    fields,
    action: "Create",
    async run({ topic, partitions, copies }) {
      const names = partsOf(topic.trim());
      const full = names.length === 1 ? ["default", "default", "default", ...names] : names;
      const made = await ask("PUT", pathOf(full), { body: { partitions: Number(partitions), replication_factor: Number(copies) || null } });
      return `${shortName(partsOf(made.topic))} has ${counted(made.partition_count, "partition")}.`;
    },
  });
}

export const Topics = {
  mixins: [refreshed, paged],
  methods: {
    load() {
      return this.loadRows("/activities/topics", "topics");
    },
  },
  render(h) {
    const columns = [
      { title: "Topic", cell: (one) => link(h, shortName(partsOf(one.topic)), "topics", ...partsOf(one.topic)) },
      { title: "Partitions", right: true, cell: (one) => count(one.partition_count) },
      { title: "Subscriptions", right: true, cell: (one) => count(one.subscription_count) },
    ];
    return h("div", [
      h("div", { class: "head" }, [h("h1", "Topics"), button(h, "New topic", createTopic)]),
      this.search(h, "Search topics"),
      problemBox(h, this.problem),
      this.loaded
        ? table(h, columns, this.rows, { key: (one) => one.topic, empty: this.match ? "No topic name matches your search." : "There are no topics yet. Create one here, or produce to a new topic name." })
        : null,
      this.pager(h),
    ]);
  },
};

export const Producers = {
  mixins: [refreshed, paged],
  methods: {
    load() {
      return this.loadRows("/activities/producers", "producers");
    },
  },
  render(h) {
    const columns = [
      { title: "Producer", cell: (one) => one.producer },
      { title: "Topic", cell: (one) => link(h, shortName(partsOf(one.topic)), "topics", ...partsOf(one.topic), "producers") },
    ];
    return h("div", [
      h("h1", "Producers"),
      h("p", { class: "about" }, "This page lists named producers. Anonymous producers are not registered in the cluster."),
      this.search(h, "Search producers"),
      problemBox(h, this.problem),
      this.loaded
        ? table(h, columns, this.rows, { key: (one) => `${one.topic} ${one.producer}`, empty: "No named producers were found." })
        : null,
      this.pager(h),
    ]);
  },
};
