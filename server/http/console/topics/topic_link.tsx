import { partsOf } from "../shared/api";
import { shortName } from "../shared/format";
import { Link } from "../shared/router";

// Links to a topic, which is given by its URL or path, or to one of its tabs.
export function TopicLink({ topic, tab }: { topic: string; tab?: string }) {
  const names = partsOf(topic);
  return <Link to={["topics", ...names, ...(tab ? [tab] : [])]}>{shortName(names)}</Link>;
}
