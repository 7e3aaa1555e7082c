// The buttons that redrive or discard one dead letter.
import { partsOf, pathOf, request } from "../shared/api";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { shortName } from "../shared/format";
import { useDenial } from "../shared/permissions";
import { useGet } from "../shared/polling";
import type { TopicPage } from "../topics/topics";

// In this file, `id` is PARTITION:OFFSET in the dead-letter topic of `source`.

function redrive(source: string[], id: string) {
  openDialog({
    title: `Redrive dead letter ${id}?`,
    text: `Every subscription of ${shortName(source)} will receive the message again.`,
    action: "Redrive",
    async run() {
      await request("POST", `${pathOf(source)}/dead-letters/redrive`, { body: { ids: [id] } });
      return `Dead letter ${id} was redriven to ${shortName(source)}.`;
    },
  });
}

function discard(source: string[], id: string) {
  openDialog({
    title: `Discard dead letter ${id}?`,
    text: "The message can then no longer be redriven. It remains in this topic until retention deletes it.",
    action: "Discard",
    danger: true,
    async run() {
      await request("POST", `${pathOf(source)}/dead-letters/discard`, { body: { ids: [id] } });
      return `Dead letter ${id} was discarded.`;
    },
  });
}

function Buttons({ source, id }: { source: string[]; id: string }) {
  const mayNotProduce = useDenial("produce", source);
  return (
    <div className="actions">
      <Button needs="consume" on={source} denial={mayNotProduce} onClick={() => redrive(source, id)}>
        Redrive
      </Button>
      <Button danger needs="consume" on={source} onClick={() => discard(source, id)}>
        Discard
      </Button>
    </div>
  );
}

// Shows nothing unless `topic` is a dead-letter topic. The server reports the source topic, because a long
// name is shortened in the name of its dead-letter topic, and any producer can set a message's headers.
export function DeadLetterActions({ topic, id }: { topic: string[]; id: string }) {
  const name = topic.join("/");
  const { data } = useGet<TopicPage>(name.endsWith(".dead") ? "/activities/topics" : null, { match: name });
  const source = data?.topics.find((row) => partsOf(row.topic).join("/") === name)?.source_topic;
  return source === undefined ? null : <Buttons source={partsOf(source)} id={id} />;
}
