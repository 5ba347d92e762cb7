// The sign-in form.
import { type FormEvent, useState } from "react";
import { describeError } from "../api/errors.js";
import { signIn } from "../api/session.js";
import { Button } from "../components/button.js";
import { Logo } from "./logo.js";
import { ProviderSignIn } from "./provider-sign-in.js";

/** Replaces all pages until the user has signed in. */
export function SignIn({ onSignedIn }: { onSignedIn(): void }) {
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const submit = async (event: FormEvent<HTMLFormElement>): Promise<void> => {
    event.preventDefault();
    const key = String(new FormData(event.currentTarget).get("key")).trim();
    if (key === "") return setError("Enter an API key or the admin password.");
    setBusy(true);
    try {
      await signIn(key);
      onSignedIn();
    } catch (cause) {
      const { reason, title, next } = describeError(cause);
      setError(reason === "UNAUTHENTICATED" ? "Invalid API key or password." : `${title} ${next}`);
      setBusy(false);
    }
  };
  return (
    <main className="sign-in">
      <form onSubmit={submit}>
        <h1>
          <Logo /> Corvo
        </h1>
        <ProviderSignIn onSignedIn={onSignedIn} />
        <label className="labelled">
          API key or admin password
          <span className="field">
            <input name="key" type="password" autoComplete="current-password" aria-invalid={error !== ""} />
          </span>
        </label>
        {error !== "" && (
          <p className="tone s-dead" role="alert">
            {error}
          </p>
        )}
        <Button kind="main" type="submit" busy={busy}>
          Sign in
        </Button>
        <p className="t-12 muted">
          Need a key? Ask an admin to run
          <br />
          <code>corvo key create NAME --role operator</code>
        </p>
      </form>
    </main>
  );
}
