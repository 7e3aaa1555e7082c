// The tokens of a scope.
import { pathOf, request } from "../shared/api";
import { ErrorBox, SectionHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { time } from "../shared/format";
import type { Grant } from "../shared/permissions";
import { useGet } from "../shared/polling";
import { type Column, Table } from "../shared/table";
import { Grants, kRoles } from "./grants";

interface Token {
  token: string;
  grants: Grant[];
  description: string;
  expires: string | null;
}

function createToken(path: string, scope: string) {
  openDialog({
    title: `New token for ${scope}`,
    fields: [
      { name: "roles", label: "Permissions", options: kRoles },
      {
        name: "expires",
        label: "Expires",
        value: "+90d",
        hint: "A relative time such as +90d, or an RFC 3339 time. If empty, the token never expires",
      },
      { name: "description", label: "Description" },
    ],
    action: "Create",
    async run({ roles, expires, description }) {
      const body = { roles: roles.split("+"), expires: expires || null, description };
      const { secret } = await request<{ secret: string }>("POST", path, { body });
      return `Copy this token now, because it will not be shown again: ${secret}`;
    },
  });
}

function revokeToken(path: string, { token }: Token) {
  openDialog({
    title: `Revoke the token ${token}?`,
    text: "Applications that use it will lose access immediately.",
    action: "Revoke",
    danger: true,
    async run() {
      await request("DELETE", `${path}/${encodeURIComponent(token)}`);
    },
  });
}

export function Tokens({ names }: { names: string[] }) {
  const path = `${pathOf(names)}/tokens`;
  const { data, problem } = useGet<{ tokens: Token[] }>(path);
  const columns: Column<Token>[] = [
    { title: "Token", cell: (token) => <code>{token.token}</code> },
    { title: "Permissions", long: true, cell: (token) => <Grants grants={token.grants} /> },
    { title: "Description", long: true, cell: (token) => token.description },
    { title: "Expires", long: true, cell: (token) => (token.expires ? time(token.expires) : "never") },
    {
      title: "",
      cell: (token) => (
        <Button danger needs="manage_users" on={names} onClick={() => revokeToken(path, token)}>
          Revoke
        </Button>
      ),
    },
  ];
  return (
    <section>
      <SectionHeading title="Tokens">
        <Button needs="manage_users" on={names} onClick={() => createToken(path, names.join("/"))}>
          New token
        </Button>
      </SectionHeading>
      <ErrorBox problem={problem} />
      <Table columns={columns} rows={data?.tokens} rowKey={(token) => token.token} empty="This scope has no tokens." />
    </section>
  );
}
