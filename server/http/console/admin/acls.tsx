export function Acls() {
  return <h1>Acls</h1>;
}
