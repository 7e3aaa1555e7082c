// The bar with the pages and the user. In a narrow window, a button opens it.
import { useState } from "react";
import { Button } from "../shared/button";
import type { Identity } from "../shared/permissions";
import { Link } from "../shared/router";
import { type Page, kPages } from "./pages";
import { signOut } from "./session";
import { openSignInDialog } from "./sign_in";

export function Brand() {
  return (
    <Link to={[]} className="brand">
      <img src="console/icon.svg" alt="" />
      Andy X
    </Link>
  );
}

function Account({ who }: { who: Identity }) {
  if (who.user === null && !who.checked) return null;
  return (
    <div className="account">
      {who.user !== null && <span title={who.user}>{who.user}</span>}
      <Button plain onClick={who.user === null ? () => openSignInDialog() : signOut}>
        {who.user === null ? "Sign in" : "Sign out"}
      </Button>
    </div>
  );
}

export function Menu({ current, who }: { current?: Page; who: Identity }) {
  const [open, setOpen] = useState(false);
  return (
    <header className={open ? "menu open" : "menu"}>
      <Brand />
      <Button className="menu-button" aria-expanded={open} onClick={() => setOpen(!open)}>
        Menu
      </Button>
      <nav aria-label="Pages" onClick={() => setOpen(false)}>
        {kPages.map((page) => (
          <Link key={page.path} to={[page.path]} current={page === current}>
            {page.title}
          </Link>
        ))}
      </nav>
      <Account who={who} />
    </header>
  );
}
