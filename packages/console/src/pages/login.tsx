/** Signing in and out. A token is stored until the user signs out or closes the tab. */

import { resetApp } from '../browser/navigation.ts';
import { verifierHref } from '../browser/routes.ts';
import { useLoaded } from '../components/loading.tsx';
import { forgetToken, hasToken, setToken, whoami } from '../model/api.ts';

/** Shows who is signed in. Signing out must work even if the token has no rights. */
export function Account() {
  const loaded = useLoaded('whoami', whoami);
  const caller = loaded.state === 'loaded' ? loaded.value : null;
  const name = caller?.user ?? caller?.subject;
  const signOut = (): void => {
    forgetToken();
    resetApp();
  };
  return (
    <span class="account">
      {name && (
        <span translate={false} title={`Signed in as ${name}`}>
          {name}
        </span>
      )}
      <button type="button" onClick={signOut}>
        Sign out
      </button>
    </span>
  );
}

/**
 * `message` is the gateway's error. It is hidden if no token was sent, because that error is
 * written for API clients.
 */
export function Login({ message }: { readonly message: string }) {
  const enter = (event: Event): void => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    setToken(String(new FormData(form).get('token')).trim());
    resetApp();
  };
  return (
    <main class="page login">
      <h1>Sign in to Cairn</h1>
      <form onSubmit={enter}>
        <label>
          Access token
          <input name="token" type="password" required autocomplete="off" />
        </label>
        <p class={hasToken() ? 'bad' : 'quiet'} role="alert">
          {hasToken() ? message : 'Ask your administrator for a token.'}
        </p>
        <button type="submit">Sign in</button>
      </form>
      <p>
        To verify a proof, you do not need a token:{' '}
        <a href={verifierHref} download="">
          download the offline verifier
        </a>
        .
      </p>
    </main>
  );
}
