import type { ButtonHTMLAttributes } from "react";
import { type Permission, useDenial } from "./permissions";

interface ButtonProps extends ButtonHTMLAttributes<HTMLButtonElement> {
  // The main action of a page or dialog.
  primary?: boolean;
  // An action that destroys data or removes access.
  danger?: boolean;
  // Looks like a link.
  plain?: boolean;
  // The button is disabled unless the user has the permission `needs` on the scope or topic `on`.
  needs?: Permission;
  on?: readonly string[];
  // Disables the button for this reason.
  denial?: string;
}

export function Button({ primary, danger, plain, needs, on, denial, className, ...attributes }: ButtonProps) {
  const reason = useDenial(needs, on) ?? denial;
  const classes = [primary && "primary", danger && "danger", plain && "plain", className].filter(Boolean).join(" ");
  return (
    <button
      type="button"
      {...attributes}
      className={classes || undefined}
      disabled={attributes.disabled === true || reason !== undefined}
      title={reason ?? attributes.title}
    />
  );
}
