// Which messages the list shows. Each member is a parameter of the page's address.

const kEmptyFilter = {
  // Empty for the newest messages, "oldest" or "offset".
  from: "",
  offset: "",
  partition: "",
  key: "",
  text: "",
  // Where the text is searched: "payload", "key" or "headers". If it is empty, all three are.
  in: "",
  where: "",
  match_case: "",
  // An RFC 3339 time, or a relative one such as "-1h".
  since: "",
  until: "",
};

export type Filter = typeof kEmptyFilter;

// Removes what does not apply. A list from an offset shows one partition, and can only select a key.
export function normalized(filter: Filter): Filter {
  if (filter.from !== "offset") return { ...filter, offset: "" };
  return {
    ...kEmptyFilter,
    from: "offset",
    offset: filter.offset || "0",
    partition: filter.partition || "0",
    key: filter.key,
  };
}

export function filterOf(query: URLSearchParams): Filter {
  return normalized(
    Object.fromEntries(Object.keys(kEmptyFilter).map((name) => [name, query.get(name) ?? ""])) as Filter,
  );
}

// Returns whether the server must examine the content of messages.
export function isSearch({ text, where, key }: Filter): boolean {
  return Boolean(text || where || key);
}
