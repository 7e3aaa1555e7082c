// Shows and edits the grants of a user or a token.
import { Problem } from "../shared/api";
import { Button } from "../shared/button";
import type { FormField } from "../shared/form";
import type { Grant } from "../shared/permissions";

export const kRoles = ["consume", "produce", "produce+consume", "monitor", "admin"];

export function Grants({ grants }: { grants: Grant[] }) {
  if (grants.length === 0) return <span className="soft">none</span>;
  return grants.map(({ place, roles }) => (
    <div key={place}>
      <span className="badge">{roles}</span> {place === "*" ? "the whole cluster" : place}
    </div>
  ));
}

function GrantEditor({ grants, onChange }: { grants: Grant[]; onChange: (grants: Grant[]) => void }) {
  const change = (index: number, changes: Partial<Grant>) =>
    onChange(grants.map((grant, i) => (i === index ? { ...grant, ...changes } : grant)));
  return (
    <fieldset className="grants">
      <legend>Permissions</legend>
      {grants.map(({ place, roles }, index) => (
        <div key={index}>
          <select
            aria-label="Permission"
            value={roles}
            onChange={(event) => change(index, { roles: event.target.value })}
          >
            {[...new Set([...kRoles, "nothing", roles])].map((option) => (
              <option key={option}>{option}</option>
            ))}
          </select>
          <input
            aria-label="Resource"
            placeholder="shop/orders"
            required
            spellCheck={false}
            value={place}
            onChange={(event) => change(index, { place: event.target.value })}
          />
          <Button onClick={() => onChange(grants.filter((_, i) => i !== index))}>Remove</Button>
        </div>
      ))}
      <Button onClick={() => onChange([...grants, { place: "", roles: "consume" }])}>Add a permission</Button>
      <small>
        A resource is a scope, the full path of a topic, or * for the whole cluster. Only the most specific grant
        applies. consume also allows acknowledging the messages of any subscription in the resource
      </small>
    </fieldset>
  );
}

// Returns a form field whose value readGrants() converts back.
export function grantsField(grants: Grant[]): FormField<"grants"> {
  return {
    name: "grants",
    label: "Permissions",
    value: JSON.stringify(grants),
    render: (value, onChange) => (
      <GrantEditor grants={JSON.parse(value) as Grant[]} onChange={(changed) => onChange(JSON.stringify(changed))} />
    ),
  };
}

export function readGrants(value: string): Grant[] {
  const grants = (JSON.parse(value) as Grant[]).map(({ place, roles }) => ({ place: place.trim(), roles }));
  const repeated = grants.find(({ place }, index) => grants.findIndex((other) => other.place === place) !== index);
  if (repeated) throw new Problem(`The resource ${repeated.place} is listed twice.`, "Select one permission for it.");
  return grants;
}

// Returns the grant as the API accepts it.
export function grantText({ place, roles }: Grant): string {
  return `${roles}:${place}`;
}
