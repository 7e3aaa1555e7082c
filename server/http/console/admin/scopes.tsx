// The page of the cluster's tenants, or of one tenant, product or component.
import { Fragment } from "react";
import { pathOf, request } from "../shared/api";
import { ErrorBox, PageHeading, SectionHeading } from "../shared/boxes";
import { Button } from "../shared/button";
import { openDialog } from "../shared/dialog";
import { count } from "../shared/format";
import { Pager, usePage } from "../shared/paging";
import { Link } from "../shared/router";
import { type Column, Table } from "../shared/table";
import { Retention } from "./retention";
import { Settings } from "./settings";
import { Tokens } from "./tokens";

const kLevels = [
  { singular: "tenant", plural: "tenants", title: "Tenants", childTitle: "Products" },
  { singular: "product", plural: "products", title: "Products", childTitle: "Components" },
  { singular: "component", plural: "components", title: "Components", childTitle: "Topics" },
] as const;

type Level = (typeof kLevels)[number];

interface Scope {
  path: string;
  description: string;
  children: number;
  active: boolean;
}

function createScope(parent: string[], level: Level) {
  openDialog({
    title: `New ${level.singular}`,
    fields: [
      { name: "name", label: "Name", required: true },
      { name: "description", label: "Description" },
    ],
    action: "Create",
    async run({ name, description }) {
      await request("PUT", pathOf([...parent, name.trim()]), { body: { description } });
    },
  });
}

function ScopeName({ scope }: { scope: Scope }) {
  const names = scope.path.split("/");
  return (
    <>
      <Link to={["levels", ...names]}>{names.at(-1)}</Link>{" "}
      {!scope.active && <span className="badge warn">deactivated</span>}
    </>
  );
}

function ChildScopes({ parent, level }: { parent: string[]; level: Level }) {
  type Response = Record<Level["plural"], Scope[]> & { next?: string | null };
  const { data, problem } = usePage<Response>(`${pathOf(parent)}/${level.plural}`);
  const columns: Column<Scope>[] = [
    { title: "Name", cell: (scope) => <ScopeName scope={scope} /> },
    { title: "Description", long: true, cell: (scope) => scope.description },
    { title: level.childTitle, right: true, cell: (scope) => count(scope.children) },
  ];
  return (
    <section>
      <SectionHeading title={level.title}>
        <Button needs="administer" on={parent} onClick={() => createScope(parent, level)}>
          New {level.singular}
        </Button>
      </SectionHeading>
      <ErrorBox problem={problem} />
      <Table
        columns={columns}
        rows={data?.[level.plural]}
        rowKey={(scope) => scope.path}
        empty={`There are no ${level.plural}.`}
      />
      <Pager next={data?.next} />
    </section>
  );
}

function Breadcrumbs({ names }: { names: string[] }) {
  return (
    <>
      {["All", ...names.slice(0, -1)].map((name, depth) => (
        <Fragment key={depth}>
          <Link to={["levels", ...names.slice(0, depth)]}>{name}</Link>
          {" / "}
        </Fragment>
      ))}
      {names.at(-1)}
    </>
  );
}

export function Scopes({ names: address }: { names: string[] }) {
  const names = address.slice(0, kLevels.length);
  const level = kLevels[names.length];
  const children = level && <ChildScopes parent={names} level={level} />;
  if (names.length === 0) {
    return (
      <>
        <PageHeading title="Settings and tokens" />
        <p className="about">
          Topics inherit their settings from their tenant, product and component. Select a scope to see its settings and
          tokens.
        </p>
        {children}
        <Retention names={names} />
      </>
    );
  }
  return (
    <>
      <PageHeading title={<Breadcrumbs names={names} />} />
      {children}
      <Tokens names={names} />
      <Settings names={names} />
    </>
  );
}
