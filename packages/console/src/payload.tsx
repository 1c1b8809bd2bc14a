/** Shows a transaction's payload in the format that the user selects. */
import { useState } from 'preact/hooks';
import { bytesText, payloadTexts } from './text.ts';

const SHORT_CHARACTERS = 120;

export function Payload(props: { readonly payload: Uint8Array; readonly isShort?: boolean }) {
  const { payload, isShort = false } = props;
  const [chosen, setChosen] = useState(0);
  if (isShort) {
    const [first] = payloadTexts(payload.subarray(0, 4 * SHORT_CHARACTERS));
    const text = first!.text.replaceAll(/\s+/g, ' ');
    const isCut = text.length > SHORT_CHARACTERS || payload.length > 4 * SHORT_CHARACTERS;
    return (
      <span class="quiet" translate={false}>
        {' '}
        {isCut ? `${text.slice(0, SHORT_CHARACTERS)} …` : text}
      </span>
    );
  }
  const texts = payloadTexts(payload);
  return (
    <section>
      <h2>Payload, {bytesText(payload.length)}</h2>
      {texts.length > 1 && (
        <p class="buttons">
          {texts.map(({ form }, at) => (
            <button
              key={form}
              type="button"
              aria-pressed={at === chosen}
              onClick={() => setChosen(at)}
            >
              {form}
            </button>
          ))}
        </p>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a long payload is scrolled with the keyboard */}
      <pre tabIndex={0}>{texts[chosen]!.text}</pre>
    </section>
  );
}
