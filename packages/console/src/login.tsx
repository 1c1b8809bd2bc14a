/** Prompts for a token if the gateway requires one, and stores it until the tab is closed. */
import { hasToken, setToken } from './api.ts';
import { resetApp } from './navigation.ts';
import { verifierHref } from './places.ts';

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
