// The console's addresses, which have the form #/NAME/NAME...?QUERY.
import type { ReactNode } from "react";
import { type Query, queryString } from "./api";
import { Store, useStore } from "./store";

export interface Route {
  names: string[];
  query: URLSearchParams;
}

function decoded(name: string) {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

function currentRoute(): Route {
  const [path = "", ...query] = location.hash.replace(/^#\/?/, "").split("?");
  return { names: path.split("/").filter(Boolean).map(decoded), query: new URLSearchParams(query.join("?")) };
}

export const route = new Store(currentRoute());
window.addEventListener("hashchange", () => route.set(currentRoute()));

export function hrefOf(names: readonly (string | number)[], query: Query = {}): string {
  return `#/${names.map(encodeURIComponent).join("/")}${queryString(query)}`;
}

// Opens another address. With `replace`, the browser's history gets no new entry.
export function goTo(names: readonly (string | number)[], query: Query = {}, { replace = false } = {}) {
  history[replace ? "replaceState" : "pushState"](null, "", hrefOf(names, query));
  route.set(currentRoute());
}

// Changes some parameters of the address and keeps the others. An empty value removes a parameter.
export function setQuery(changes: Query, options: { replace?: boolean } = {}) {
  const { names, query } = route.get();
  goTo(names, { ...Object.fromEntries(query), ...changes }, options);
}

export function useQuery(): URLSearchParams {
  return useStore(route).query;
}

interface LinkProps {
  to: readonly (string | number)[];
  query?: Query;
  // Marks the link as the current entry of a menu or of tabs.
  current?: boolean;
  className?: string;
  children: ReactNode;
}

export function Link({ to, query, current, className, children }: LinkProps) {
  return (
    <a href={hrefOf(to, query)} className={className} aria-current={current ? "page" : undefined}>
      {children}
    </a>
  );
}
