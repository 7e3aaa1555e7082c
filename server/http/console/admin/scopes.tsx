export function Scopes() {
  return <h1>Scopes</h1>;
}
