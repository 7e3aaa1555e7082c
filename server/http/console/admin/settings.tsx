export function Settings({ names }: { names: string[] }) {
  return <h1>{names.join("/")}</h1>;
}
