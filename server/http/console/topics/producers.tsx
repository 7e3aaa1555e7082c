export function Producers() {
  return <h1>Producers</h1>;
}
