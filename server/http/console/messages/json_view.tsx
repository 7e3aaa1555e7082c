// Shows JSON with colours and folding. The amount that it renders at first is bounded.
import { useState } from "react";
import { count, counted } from "../shared/format";
import type { JsonContainer, JsonNode } from "./json_tree";

const kUnfoldedTokens = 1_000; // A container that starts later in the document is folded at first.
const kEntriesPerStep = 200;
const kBrackets = { object: ["{", "}"], array: ["[", "]"] } as const;

interface EntryProps<Node> {
  name: string | null;
  node: Node;
  last: boolean;
}

function Name({ name }: { name: string | null }) {
  if (name === null) return null;
  return (
    <>
      <span className="json-name">{name}</span>
      {": "}
    </>
  );
}

function Container({ name, node, last }: EntryProps<JsonContainer>) {
  const [unfolded, setUnfolded] = useState(node.position < kUnfoldedTokens);
  const [limit, setLimit] = useState(kEntriesPerStep);
  const [opening, closing] = kBrackets[node.kind];
  const size = node.entries.length;
  const noun = node.kind === "object" ? "field" : "item";
  return (
    <div>
      {size > 0 && (
        <button
          type="button"
          className="json-fold"
          aria-expanded={unfolded}
          aria-label={`Fold ${name ?? node.kind}`}
          onClick={() => setUnfolded(!unfolded)}
        />
      )}
      <Name name={name} />
      {opening}
      {size > 0 && unfolded && (
        <div className="json-entries">
          {node.entries.slice(0, limit).map((entry, index) => (
            <Entry key={index} name={entry.name} node={entry.value} last={index === size - 1} />
          ))}
          {size > limit && (
            <button type="button" className="json-more" onClick={() => setLimit(limit + kEntriesPerStep)}>
              Show more ({count(size - limit)} left)
            </button>
          )}
        </div>
      )}
      {size > 0 && !unfolded && <span className="json-summary">{` ${counted(size, noun)} `}</span>}
      {closing}
      {!last && ","}
    </div>
  );
}

function Entry({ name, node, last }: EntryProps<JsonNode>) {
  if ("entries" in node) return <Container name={name} node={node} last={last} />;
  return (
    <div>
      <Name name={name} />
      <span className={`json-${node.kind}`}>{node.text}</span>
      {!last && ","}
    </div>
  );
}

export function JsonView({ root }: { root: JsonContainer }) {
  return (
    <div className="payload-text json" tabIndex={0}>
      <Container name={null} node={root} last />
    </div>
  );
}
