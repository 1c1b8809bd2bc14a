/** Shows a transaction's payload in the format that the user selects. */
import { useMemo, useState } from 'preact/hooks';
import { bytesText, payloadTexts } from '../text/format.ts';

export function Payload({ payload }: { readonly payload: Uint8Array }) {
  const [chosen, setChosen] = useState<string | null>(null);
  const texts = useMemo(() => payloadTexts(payload), [payload]);
  const shown = texts.find(({ form }) => form === chosen) ?? texts[0]!;
  return (
    <div class="payload">
      <div class="title">
        <b>Payload, {bytesText(payload.length)}</b>
        <span class="buttons">
          {texts.map(({ form }) => (
            <button
              key={form}
              type="button"
              aria-pressed={form === shown.form}
              onClick={() => setChosen(form)}
            >
              {form}
            </button>
          ))}
        </span>
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a long payload is scrolled with the keyboard */}
      <pre tabIndex={0}>{shown.text}</pre>
    </div>
  );
}
