// The named producers of all topics, and those of one topic.
import { pathOf, request } from "../shared/api";
import { ErrorBox, PageHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { Pager, SearchBox, usePage } from "../shared/paging";
import { useGet } from "../shared/polling";
import { useQuery } from "../shared/router";
import { type Column, Table } from "../shared/table";
import { TopicLink } from "./topic_link";

interface Producer {
  producer: string;
  instance: string;
  connected: number;
}

export function Producers() {
  const { data, problem } = usePage<{ producers: { producer: string; topic: string }[]; next?: string }>(
    "/activities/producers",
  );
  return (
    <>
      <PageHeading title="Producers" />
      <p className="about">This page lists named producers. Anonymous producers are not registered in the cluster.</p>
      <SearchBox label="Search producers" />
      <ErrorBox problem={problem} />
      <Table
        columns={[
          { title: "Producer", cell: (row) => row.producer },
          { title: "Topic", cell: (row) => <TopicLink topic={row.topic} tab="producers" /> },
        ]}
        rows={data?.producers}
        rowKey={(row) => `${row.topic} ${row.producer}`}
        empty="No named producers were found."
      />
      <Pager next={data?.next} />
    </>
  );
}

function deleteProducer(topic: string[], name: string) {
  openDialog({
    title: "Delete the producer?",
    text: "Applications that produce under this name will be disconnected.",
    confirm: name,
    action: "Delete producer",
    danger: true,
    async run() {
      await request("DELETE", `${pathOf(topic)}/producers/${encodeURIComponent(name)}`);
    },
  });
}

export function ProducersTab({ topic }: { topic: string[] }) {
  const query = { limit: 50, after: useQuery().get("after") };
  const { data, problem } = useGet<{ producers: Producer[]; next?: string }>(`${pathOf(topic)}/producers`, query);
  const columns: Column<Producer>[] = [
    { title: "Producer", cell: (row) => row.producer },
    { title: "Instances", cell: (row) => row.instance },
    { title: "Connected", right: true, cell: (row) => row.connected },
    {
      title: "",
      cell: (row) => (
        <Button danger needs="administer" on={topic} onClick={() => deleteProducer(topic, row.producer)}>
          Delete
        </Button>
      ),
    },
  ];
  return (
    <>
      <ErrorBox problem={problem} />
      <Table
        columns={columns}
        rows={data?.producers}
        rowKey={(row) => row.producer}
        empty="This topic has no named producers."
      />
      <Pager next={data?.next} />
    </>
  );
}
