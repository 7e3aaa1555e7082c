// The sign-in page, and the dialog that is used while another page is open.
import { Problem } from "../shared/api";
import { openDialog } from "../shared/dialog";
import { Form, type FormField } from "../shared/form";
import { basicAuthorization, signIn } from "./session";

type Name = "user" | "password" | "token";

const kFields: FormField<Name>[] = [
  { name: "user", label: "User", autoComplete: "username" },
  { name: "password", label: "Password", type: "password", autoComplete: "current-password" },
  {
    name: "token",
    label: "Token (instead of a user and password)",
    type: "password",
    hint: "KEY:SECRET, or a token from your identity provider",
  },
];

async function submit({ user, password, token }: Record<Name, string>) {
  if (!token.trim() && !user) throw new Problem("Enter a user and a password, or a token.");
  if (/[^ -~]/.test(token.trim()))
    throw new Problem("The token contains an invalid character.", "Copy the token again.");
  await signIn(token.trim() ? `Bearer ${token.trim()}` : basicAuthorization(user, password));
}

export function openSignInDialog(text?: string) {
  return openDialog({ title: "Sign in", text, fields: kFields, action: "Sign in", run: submit });
}

export function SignInPage() {
  return (
    <section className="sign-in">
      <h1>Sign in</h1>

      <Form fields={kFields} action="Sign in" onSubmit={submit} />
    </section>
  );
}
