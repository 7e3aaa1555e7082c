// The entry point of the console.
import "./shell/style.css";
import { createRoot } from "react-dom/client";
import { notice } from "./shared/dialog";
import { forgetPermissions } from "./shared/permissions";
import { route } from "./shared/router";
import { Console } from "./shell/console";
import { pageOf } from "./shell/pages";

let shownKey = pageOf(route.get().names).key;
route.subscribe(() => {
  const { key } = pageOf(route.get().names);
  if (key === shownKey) return;
  shownKey = key;
  notice.set("");
  forgetPermissions();
  window.scrollTo(0, 0);
});

// The "/" key moves the focus to the page's search box.
window.addEventListener("keydown", (event) => {
  const typing = event.target instanceof Element && event.target.matches("input, textarea, select");
  const search = document.querySelector<HTMLInputElement>("input[type=search]");
  if (event.key !== "/" || typing || event.ctrlKey || event.metaKey || !search) return;
  event.preventDefault();
  search.focus();
});

const root = document.getElementById("app");
if (root) createRoot(root).render(<Console />);
