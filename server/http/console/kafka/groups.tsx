// The Kafka groups across all of their topics. The page of a group on one topic shows its members, and resets it.
import { partsOf, pathOf, request } from "../shared/api";
import { ErrorBox, PageHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { count, kDefaultNamespace, shortName } from "../shared/format";
import { Pager, usePage } from "../shared/paging";
import { Link } from "../shared/router";
import { type Column, Table } from "../shared/table";
import { ageText } from "../subscriptions/subscription_info";

interface Group {
  group: string;
  namespace: string;
  type: string;
  state: string;
  member_count: number;
  lag_messages: number | null;
  lag_ms: number | null;
  topics: { topic: string; subscription: string }[];
}

const pathOfGroup = (row: Group) => `${pathOf(row.namespace.split("/"))}/groups/${encodeURIComponent(row.group)}`;

function deleteGroup(row: Group) {
  openDialog({
    title: "Delete the group?",
    text: "Its positions on all topics will be lost. Retention can then delete the messages that only this group still needed.",
    confirm: row.group,
    action: "Delete group",
    danger: true,
    async run() {
      await request("DELETE", pathOfGroup(row));
      return `${row.group} was deleted.`;
    },
  });
}

const kColumns: Column<Group>[] = [
  {
    title: "Group",
    cell: (row) => (
      <div className="name">
        {row.group}
        {row.namespace !== kDefaultNamespace && <small className="detail">{row.namespace}</small>}
      </div>
    ),
  },
  { title: "Type", cell: (row) => row.type },
  { title: "State", cell: (row) => row.state },
  {
    title: "Topics",
    long: true,
    cell: (row) =>
      row.topics.map(({ topic, subscription }) => (
        <div key={topic}>
          <Link to={["subscriptions", ...partsOf(topic), subscription]}>{shortName(partsOf(topic))}</Link>
        </div>
      )),
  },
  { title: "Members", right: true, cell: (row) => count(row.member_count) },
  { title: "Lag", right: true, cell: (row) => (row.lag_messages === null ? "unknown" : count(row.lag_messages)) },
  { title: "Oldest", right: true, cell: (row) => ageText(row.lag_ms ?? 0) },
  {
    title: "",
    cell: (row) => (
      <Button
        danger
        denial={row.member_count > 0 ? "Stop the group's consumers first." : undefined}
        onClick={() => deleteGroup(row)}
      >
        Delete
      </Button>
    ),
  },
];

export function Groups() {
  const { data, problem } = usePage<{ groups: Group[]; next?: string; note?: string }>("/groups", {
    match: null,
    partial: true,
  });
  const rows = data && [...data.groups].sort((a, b) => a.group.localeCompare(b.group));
  return (
    <>
      <PageHeading title="Kafka groups" />
      <p className="about">
        Open one of a group&apos;s topics to see its members or to reset it. To search for a group, use the{" "}
        <Link to={["subscriptions"]}>list of all readers</Link>.
      </p>
      <ErrorBox problem={problem} />
      {data?.note && <p className="soft">{data.note}.</p>}
      <Table columns={kColumns} rows={rows} rowKey={pathOfGroup} empty="There are no Kafka groups." />
      <Pager next={data?.next} />
    </>
  );
}
