// The controls that select which messages the list shows.
import { type ReactNode, useEffect, useId, useState } from "react";
import { Button } from "../shared/button";
import { type Filter, normalized } from "./filter";
import { fromTimeInput, toTimeInput, useTimeZone } from "./time_zone";

type Options = [value: string, label: string][];

const kStarts: Options = [
  ["", "the newest"],
  ["oldest", "the oldest"],
  ["offset", "an offset"],
];
const kParts: Options = [
  ["", "everywhere"],
  ["payload", "payloads"],
  ["key", "keys"],
  ["headers", "headers"],
];
const kRanges: Options = [
  ["", "any time"],
  ["-15m", "last 15 minutes"],
  ["-1h", "last hour"],
  ["-1d", "last 24 hours"],
  ["-7d", "last 7 days"],
];

// An address can specify any relative time, such as "-2h".
function rangesWith(since: string): Options {
  const unlisted = since.startsWith("-") && !kRanges.some(([value]) => value === since);
  const added: Options = unlisted ? [[since, `last ${since.slice(1)}`]] : [];
  return [...kRanges, ...added, ["custom", "custom"]];
}

function Labelled({
  label,
  className = "",
  children,
}: {
  label: string;
  className?: string;
  children: (id: string) => ReactNode;
}) {
  const id = useId();
  return (
    <div className={`filter-field ${className}`}>
      <label htmlFor={id}>{label}</label>
      {children(id)}
    </div>
  );
}

function Choice({
  label,
  options,
  value,
  onChange,
}: {
  label: string;
  options: Options;
  value: string;
  onChange: (value: string) => void;
}) {
  return (
    <Labelled label={label}>
      {(id) => (
        <select id={id} value={value} onChange={(event) => onChange(event.target.value)}>
          {options.map(([option, text]) => (
            <option key={option} value={option}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Labelled>
  );
}

interface FilterFormProps {
  filter: Filter;
  partitionCount: number;
  onApply: (filter: Filter) => void;
}

export function FilterForm({ filter, partitionCount, onApply }: FilterFormProps) {
  const zone = useTimeZone();
  const [draft, setDraft] = useState(filter);
  const [choseCustomRange, setChoseCustomRange] = useState(false);
  const [expanded, setExpanded] = useState(false);
  useEffect(() => setDraft(filter), [filter]);

  const apply = (changes: Partial<Filter>) => onApply(normalized({ ...draft, ...changes }));
  const byOffset = filter.from === "offset";
  const ranges = rangesWith(filter.since);
  const customRange = filter.until !== "" || (filter.since ? !filter.since.startsWith("-") : choseCustomRange);
  const partitions = Array.from({ length: partitionCount }, (_, index): Options[0] => [String(index), String(index)]);
  // On a phone, only the text field is shown at first, unless another control affects the list.
  const folded = !expanded && Object.entries(filter).every(([name, value]) => name === "text" || !value);

  const input = (
    name: keyof Filter,
    label: string,
    className: string,
    attributes: { type?: string; placeholder?: string; min?: number },
  ) => (
    <Labelled label={label} className={className}>
      {(id) => (
        <input
          id={id}
          value={draft[name]}
          autoComplete="off"
          autoCapitalize="off"
          spellCheck={false}
          {...attributes}
          onChange={(event) => setDraft({ ...draft, [name]: event.target.value })}
        />
      )}
    </Labelled>
  );
  // The input keeps its own value, because an incomplete time cannot be converted.
  const timeInput = (name: "since" | "until", label: string) => (
    <Labelled label={label} className="filter-time">
      {(id) => (
        <input
          id={id}
          key={zone + filter[name]}
          type="datetime-local"
          step={1}
          defaultValue={toTimeInput(filter[name], zone)}
          onChange={(event) => setDraft({ ...draft, [name]: fromTimeInput(event.target.value, zone) })}
        />
      )}
    </Labelled>
  );
  const chooseRange = (since: string) => {
    setChoseCustomRange(since === "custom");
    apply({ since: since === "custom" ? "" : since, until: "" });
  };

  return (
    <form
      className={folded ? "filter folded" : "filter"}
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        apply({});
      }}
    >
      {!byOffset && (
        <div className="filter-row">
          {input("text", "Text", "filter-text", { type: "search", placeholder: "Search messages" })}
          <Choice label="Search in" options={kParts} value={draft.in} onChange={(value) => apply({ in: value })} />
          <label className="check">
            <input
              type="checkbox"
              checked={draft.match_case !== ""}
              onChange={(event) => apply({ match_case: event.target.checked ? "true" : "" })}
            />
            Match case
          </label>
          {input("where", "JSON fields", "filter-where", { placeholder: 'total > 100 and customer.name = "Ann"' })}
        </div>
      )}
      <div className="filter-row">
        <Choice label="From" options={kStarts} value={draft.from} onChange={(from) => apply({ from })} />
        {byOffset && input("offset", "Offset", "", { type: "number", min: 0 })}
        {partitionCount > 1 && (
          <Choice
            label="Partition"
            options={byOffset ? partitions : [["", "all"], ...partitions]}
            value={draft.partition}
            onChange={(partition) => apply({ partition })}
          />
        )}
        {input("key", "Key", "", { placeholder: "any" })}
        {!byOffset && (
          <Choice
            label="Time range"
            options={ranges}
            value={customRange ? "custom" : draft.since}
            onChange={chooseRange}
          />
        )}
        {!byOffset && customRange && timeInput("since", "Since")}
        {!byOffset && customRange && timeInput("until", "Until")}
        <div className="filter-buttons">
          {folded && (
            <Button className="filter-unfold" onClick={() => setExpanded(true)}>
              More filters
            </Button>
          )}
          <Button type="submit" primary>
            Show
          </Button>
        </div>
      </div>
    </form>
  );
}
