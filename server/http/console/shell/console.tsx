// The frame of every page: the menu, the notice and the dialog.
import { useEffect } from "react";
import { unauthenticated } from "../shared/api";
import { ErrorBox } from "../shared/boxes";
import { Button } from "../shared/button";
import { DialogHost, notice } from "../shared/dialog";
import type { Identity } from "../shared/permissions";
import { usePolling } from "../shared/polling";
import { route } from "../shared/router";
import { useStore } from "../shared/store";
import { ErrorBoundary } from "./error_boundary";
import { Brand, Menu } from "./menu";
import { pageOf } from "./pages";
import { identity, loadIdentity } from "./session";
import { SignInPage, openSignInDialog } from "./sign_in";

function CurrentPage({ who }: { who: Identity }) {
  const { page, names, key } = pageOf(useStore(route).names);
  const noticeText = useStore(notice);
  const rejected = useStore(unauthenticated);
  useEffect(() => {
    document.title = page?.path ? `${page.title} · Andy X` : "Andy X";
  }, [page]);
  useEffect(() => {
    if (!rejected) return;
    return openSignInDialog(who.user === null ? "This request requires you to sign in." : "Your session has ended.");
  }, [rejected, who.user]);
  const Content = names.length > 0 ? page?.detail : page?.list;
  return (
    <div className="console">
      <Menu current={page} who={who} />
      <main>
        <div className="notice" aria-live="polite">
          {noticeText && (
            <div className="box good">
              <p role="status">{noticeText}</p>
              <Button plain onClick={() => notice.set("")}>
                Dismiss
              </Button>
            </div>
          )}
        </div>
        {who.checked && who.user === null && (
          <p className="box warn">
            You are not signed in, so some topics may be hidden.{" "}
            <Button plain onClick={() => openSignInDialog()}>
              Sign in now
            </Button>
          </p>
        )}
        <ErrorBoundary key={`${key} ${who.user ?? ""}`}>
          {Content ? (
            <Content names={names} />
          ) : (
            <p className="empty">This page does not exist. Choose a page from the menu.</p>
          )}
        </ErrorBoundary>
      </main>
      <DialogHost />
    </div>
  );
}

export function Console() {
  const who = useStore(identity);
  const { problem } = usePolling(who ? null : "identity", loadIdentity);
  if (who && !who.sign_in_required) return <CurrentPage who={who} />;
  return (
    <main className="entrance">
      <Brand />
      {who ? <SignInPage /> : <ErrorBox problem={problem} />}
    </main>
  );
}
