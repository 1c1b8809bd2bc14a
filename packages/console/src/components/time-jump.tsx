/** The date field that opens a list at a point in time. */
import { URL_TIME_RULE } from '@cairn/ledger';
import { navigate } from '../browser/navigation.ts';
import { localIsoText } from '../text/format.ts';

export const INVALID_TIME_MESSAGE = `The time in this link must be ${URL_TIME_RULE}. Enter a date and time above.`;

/** Returns a submit handler that opens the URL for the value of the form's input. */
export const createSubmitHandler = (hrefOf: (value: string) => string) => (event: Event) => {
  event.preventDefault();
  navigate(hrefOf((event.currentTarget as HTMLFormElement).querySelector('input')!.value.trim()));
};

/** `href` is the list's URL without a query, and `atMs` is the time that the list shows. */
export function TimeJump({ href, atMs }: { readonly href: string; readonly atMs: number | null }) {
  const initialMs = atMs ?? new Date().setHours(23, 59, 59, 0);
  return (
    <form
      onSubmit={createSubmitHandler((local) => `${href}?until=${new Date(local).toISOString()}`)}
    >
      <label>
        <small>Date and time (your time zone)</small>
        <input
          key={initialMs}
          type="datetime-local"
          step={1}
          max="9999-12-30T00:00"
          required
          defaultValue={localIsoText(initialMs)}
        />
      </label>
      <button type="submit">Jump</button>
    </form>
  );
}
