/** Prompts for a token if the gateway requires one, and stores it until the tab is closed. */
import { hasToken, setToken } from './api.ts';
import { resetApp } from './navigation.ts';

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
    <form class="page login" onSubmit={enter}>
      <h1>Cairn</h1>
      <p role="alert">{hasToken() ? message : 'Enter a token to view the channels.'}</p>
      <label>
        Token (from the file that <code>cairn user add NAME --http</code> creates)
        <input name="token" type="password" required autocomplete="off" />
      </label>
      <button type="submit">Open</button>
    </form>
  );
}
