export function Subscriptions() {
  return <h1>Subscriptions</h1>;
}
