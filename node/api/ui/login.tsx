/** The sign-in form, which is shown if the API requires a token. */
import { useEffect, useState } from 'preact/hooks';
import { ApiFailure, knownToken, messageOf, signedOut, signOut } from './api.ts';
import { signIn } from './live.ts';
import { caller } from './state.ts';

const EXPIRED = 'Your token has expired or was revoked. Sign in again.';
const RETRY_MS = 2_000;
/** Transient errors, such as those of a node that is starting. */
const TRANSIENT_CODES = ['UNREACHABLE', 'UNAVAILABLE'];

export function Login() {
  const [problem, setProblem] = useState(signedOut === 'expired' ? EXPIRED : null);
  useEffect(() => {
    if (caller.value === undefined) void tryAgain();
  }, []);

  /**
   * Signs in with this tab's stored token. With no stored token it tries anyway, which may work on the node's own
   * machine.
   */
  async function tryAgain(): Promise<void> {
    const had = knownToken() !== null;
    try {
      await signIn(knownToken());
    } catch (error) {
      if (error instanceof ApiFailure && TRANSIENT_CODES.includes(error.code)) {
        setProblem(`${error.message}. Retrying…`);
        setTimeout(() => void tryAgain(), RETRY_MS);
        return;
      }
      if (had && error instanceof ApiFailure && error.code === 'UNAUTHORIZED') return signOut('expired');
      if (had) setProblem(messageOf(error));
      caller.value = null;
    }
  }

  async function submit(event: Event): Promise<void> {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setProblem(null);
    await signIn(String(form.get('token')).trim()).catch((error) => setProblem(messageOf(error)));
  }

  return (
    <main class="login">
      <h1>fsched</h1>
      {caller.value === undefined ? (
        <p role="status">{problem ?? 'Connecting…'}</p>
      ) : (
        <form onSubmit={submit}>
          <label for="token">API token</label>
          <input id="token" name="token" type="password" required autoComplete="off" spellcheck={false} />
          <button type="submit" class="main">
            Sign in
          </button>
          {problem !== null && (
            <p class="refusal" role="alert">
              {problem}
            </p>
          )}
          <p class="soft">
            Create a token with <code>fsched token create --scope read --of TENANT</code>, or without{' '}
            <code>--of</code> for all tenants. Use the <code>submit</code> scope to deploy and invoke
            functions too. The token is stored until you sign out or close this tab.
          </p>
        </form>
      )}
    </main>
  );
}
