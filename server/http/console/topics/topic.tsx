// The page of a topic: its key numbers, its warnings, and its tabs.
import { Settings } from "../admin/settings";
import { type History, type SeriesName, perSecond } from "../charts/history";
import { HistoryCharts } from "../charts/history_charts";
import { KeyLookup } from "../messages/key_lookup";
import { MessageList } from "../messages/message_list";
import { MessagePage } from "../messages/message_page";
import { sendMessage, sendTombstone } from "../messages/send_message";
import { TopicSubjects } from "../schemas/topic_subjects";
import { Problem, pathOf, request } from "../shared/api";
import { ErrorBox, PageHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { count, shortName, subject } from "../shared/format";
import { useGet } from "../shared/polling";
import { Link, goTo } from "../shared/router";
import { SubscriptionsTab } from "../subscriptions/subscriptions_tab";
import { Figures } from "./figures";
import { PartitionsTab } from "./partitions_tab";
import { ProducersTab } from "./producers";
import { RestrictionBadges, restrictionsOf } from "./restrictions";
import { type Retention, type TopicInfo, lossesIn, retentionText, sizeText, sum, tieredBytes } from "./topic_info";

const kTabs = ["Messages", "Charts", "Partitions", "Subscriptions", "Producers", "Settings"];
const kRateRangeMs = 10_000;

function purge(topic: string[]) {
  openDialog({
    title: "Delete all messages?",
    text: "This includes messages that have not been consumed. The topic itself is kept.",
    confirm: topic[3],
    action: "Delete messages",
    danger: true,
    async run() {
      await request("POST", `${pathOf(topic)}/purge`, { body: {} });
      return `The messages of ${shortName(topic)} were deleted.`;
    },
  });
}

function deleteTopic(topic: string[]) {
  async function remove(dropOutputs?: true) {
    await request("DELETE", pathOf(topic), { query: { drop_outputs: dropOutputs } });
    goTo(["topics"]);
    return `${shortName(topic)} was deleted.`;
  }
  function confirmDroppedOutputs(error: unknown) {
    if (!(error instanceof Problem) || error.code !== "not_empty") throw error;
    openDialog({
      title: "Drop the pending outputs?",
      text: error.message,
      action: "Drop outputs and delete",
      danger: true,
      run: () => remove(true),
    });
  }
  openDialog({
    title: "Delete the topic?",
    text: "Its messages and subscriptions will be deleted too. This cannot be undone.",
    confirm: topic[3],
    action: "Delete topic",
    danger: true,
    run: () => remove().catch(confirmDroppedOutputs),
  });
}

interface LoadedProps {
  topic: string[];
  info: TopicInfo;
}

// The page is useful without the requests in here, so their errors are not shown.
function Summary({ topic, info }: LoadedProps) {
  const path = pathOf(topic);
  const deadLetters = useGet<{ waiting: number }>(`${path}/dead-letters`).data?.waiting ?? 0;
  const policy = useGet<{ retention: Retention | null; retention_suspended?: boolean }>(`${path}/retentions`).data;
  const history = useGet<History>(`${path}/history`, { range_ms: kRateRangeMs }).data;
  const rate = (name: SeriesName) => {
    const latest = history?.series[name].at(-1);
    return typeof latest === "number" ? perSecond(latest) : "–";
  };
  const messages = count(
    sum(info.partitions, (each) => each.committed_offset - each.start_offset - (each.skipped_offsets ?? 0)),
  );
  const local = sum(info.partitions, (partition) => partition.bytes);
  const unavailable = info.partitions.filter((partition) => partition.note).length;
  return (
    <>
      <Figures
        figures={{
          Messages: info.compacted ? `up to ${messages}` : messages,
          Size: sizeText(local, sum(info.partitions, tieredBytes)),
          Partitions: count(info.partition_count),
          "Rate in": rate("messages_in_per_s"),
          "Rate out": rate("messages_out_per_s"),
          Retention: policy ? retentionText(policy.retention_suspended ? null : policy.retention, info.compacted) : "–",
        }}
      />
      {unavailable > 0 && (
        <p className="box warn">
          {subject(unavailable, "partition", "is", "are")} unavailable, so this page is incomplete.{" "}
          <Link to={["topics", ...topic, "partitions"]}>Details</Link>
        </p>
      )}
      {deadLetters > 0 && (
        <p className="box warn">
          {subject(deadLetters, "dead letter", "has", "have")} not been handled.{" "}
          <Link to={["dead-letters"]} query={{ match: topic.join("/") }}>
            Details
          </Link>
        </p>
      )}
      {lossesIn(info.partitions).map((text) => (
        <p key={text} className="box warn">
          {text}
        </p>
      ))}
    </>
  );
}

// `names` follow the topic's names in the address.
function TabContent({ topic, info, names: [tab, partition, offset] }: LoadedProps & { names: string[] }) {
  if (tab === "charts") return <HistoryCharts topic={topic} />;
  if (tab === "partitions") return <PartitionsTab topic={topic} partitions={info.partitions} />;
  if (tab === "subscriptions") return <SubscriptionsTab topic={topic} />;
  if (tab === "producers") return <ProducersTab topic={topic} />;
  if (tab === "settings") return <Settings names={topic} />;
  if (partition === "key") return <KeyLookup key={info.topic_id} topic={topic} info={info} />;
  if (partition && offset)
    return <MessagePage key={`${partition}:${offset}`} topic={topic} partition={partition} offset={offset} />;
  return <MessageList key={info.topic_id} topic={topic} partitionCount={info.partition_count} />;
}

export function Topic({ names }: { names: string[] }) {
  const topic = names.slice(0, 4);
  const { data: info, problem } = useGet<TopicInfo>(topic.length === 4 ? pathOf(topic) : null);
  const restrictions = restrictionsOf(info);
  if (topic.length < 4)
    return <p className="empty">This page does not exist. The address of a topic has four names.</p>;
  return (
    <>
      <PageHeading title={shortName(topic)}>
        {info && (
          <>
            <Button
              primary
              needs="produce"
              on={topic}
              denial={restrictions["read-only"]}
              onClick={() => void sendMessage(topic, info.partition_count, info.compacted === true)}
            >
              Send a message
            </Button>
            {info.compacted && (
              <Button
                danger
                needs="produce"
                on={topic}
                denial={restrictions["read-only"]}
                onClick={() => sendTombstone(topic)}
              >
                Delete a key
              </Button>
            )}
            <Button danger needs="delete" on={topic} denial={restrictions.protected} onClick={() => purge(topic)}>
              Delete messages
            </Button>
            <Button danger needs="delete" on={topic} denial={restrictions.protected} onClick={() => deleteTopic(topic)}>
              Delete topic
            </Button>
          </>
        )}
      </PageHeading>
      <ErrorBox problem={problem} />
      {info && (
        <>
          <RestrictionBadges info={info} />
          <TopicSubjects topic={topic} />
          <Summary topic={topic} info={info} />
          <nav className="tabs" aria-label="Topic sections">
            {kTabs.map((title, index) => (
              <Link
                key={title}
                to={["topics", ...topic, ...(index > 0 ? [title.toLowerCase()] : [])]}
                current={title.toLowerCase() === (names[4] ?? "messages")}
              >
                {title}
              </Link>
            ))}
          </nav>
          <TabContent topic={topic} info={info} names={names.slice(4)} />
        </>
      )}
    </>
  );
}
