export function Topic({ names }: { names: string[] }) {
  return <h1>{names.join("/")}</h1>;
}
