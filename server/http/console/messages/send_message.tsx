// The dialogs that produce a message or a tombstone.
import { Problem, type Query, pathOf, request } from "../shared/api";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { duration, readDuration } from "../shared/format";

const kAutomatic = "automatic";

interface Header {
  name: string;
  value: string;
}

// The values of a form are strings, so the headers are kept as JSON.
const parseHeaders = (json: string) => JSON.parse(json) as Header[];

function HeaderRows({ headers, onChange }: { headers: Header[]; onChange: (headers: Header[]) => void }) {
  const input = (index: number, part: keyof Header) => (
    <input
      aria-label={`Header ${index + 1} ${part}`}
      placeholder={part}
      value={headers[index]?.[part]}
      autoFocus={part === "name"}
      autoCapitalize="off"
      spellCheck={false}
      onChange={(event) =>
        onChange(headers.map((header, at) => (at === index ? { ...header, [part]: event.target.value } : header)))
      }
    />
  );
  return (
    <div className="field header-rows" role="group" aria-label="Headers">
      {headers.length > 0 && <span>Headers</span>}
      {headers.map((_, index) => (
        <div key={index}>
          {input(index, "name")}
          {input(index, "value")}
          <Button
            aria-label={`Remove header ${index + 1}`}
            onClick={() => onChange(headers.filter((_, at) => at !== index))}
          >
            Remove
          </Button>
        </div>
      ))}
      <Button onClick={() => onChange([...headers, { name: "", value: "" }])}>Add a header</Button>
    </div>
  );
}

// Returns where the message was stored, as the end of a sentence.
async function produce(topic: string[], message: object, query: Query = {}): Promise<string> {
  const options = { query: { format: "json", ...query }, body: [message] };
  const { messages } = await request<{ messages: [{ partition: number; offset: number }] }>(
    "POST",
    `${pathOf(topic)}/messages`,
    options,
  );
  return `was stored in partition ${messages[0].partition} at offset ${messages[0].offset}.`;
}

export function sendMessage(topic: string[], partitionCount: number, compacted: boolean) {
  openDialog({
    title: "Send a message",
    action: "Send",
    fields: [
      { name: "key", label: "Key", required: compacted },
      { name: "payload", label: "Message", type: "textarea" },
      {
        name: "headers",
        label: "Headers",
        value: "[]",
        render: (json, setJson) => (
          <HeaderRows headers={parseHeaders(json)} onChange={(headers) => setJson(JSON.stringify(headers))} />
        ),
      },
      {
        name: "partition",
        label: "Partition",
        options: [kAutomatic, ...Array.from({ length: partitionCount }, (_, index) => String(index))],
        // A tombstone goes to the partition of its key, so it would miss a value in another partition.
        shown: () => partitionCount > 1 && !compacted,
      },
      {
        name: "delay",
        label: "Delay",
        placeholder: "none",
        hint: "Subscriptions receive the message after this time, for example 30s or 2h.",
        shown: () => !compacted,
      },
    ],
    async run({ key, payload, headers, partition, delay }) {
      const headerList = parseHeaders(headers).filter(({ name, value }) => name || value);
      if (headerList.some(({ name }) => !name))
        throw new Problem("A header has a value but no name.", "Enter a name, or remove the header.");
      const delayMs = readDuration(delay);
      const message = {
        key: key || undefined,
        payload,
        header_list: headerList,
        deliver_at: delayMs ? `+${delayMs}ms` : undefined,
      };
      const stored = await produce(topic, message, { partition: partition === kAutomatic ? null : partition });
      return `The message ${stored}${delayMs ? ` It will be delivered in ${duration(delayMs)}.` : ""}`;
    },
  });
}

export function sendTombstone(topic: string[]) {
  openDialog({
    title: "Delete a key",
    text: "This sends a tombstone. Compaction then removes the earlier messages of the key.",
    fields: [{ name: "key", label: "Key", required: true }],
    action: "Delete key",
    danger: true,
    run: async ({ key }) => `The tombstone ${await produce(topic, { key, payload: null })}`,
  });
}
