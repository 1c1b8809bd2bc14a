/** Shows what a config block changes and who approved it. */
import { type ConfigDocument, orThrow, parseConfigBlock } from '@cairn/ledger';
import { settingsHref } from '../browser/routes.ts';
import type { CheckedProps } from '../model/channel-watch.ts';
import { changesBetween, signersOf } from '../model/config-changes.ts';
import { requireVerified } from '../model/verification.ts';
import { namesText } from '../text/format.ts';
import { Head } from './fields.tsx';
import { useLoaded, WhenLoaded } from './loading.tsx';

export function ConfigSection({ watch, checked }: CheckedProps) {
  const { verification } = watch;
  const { channel } = watch.info;
  const { number } = checked.header!;
  const loaded = useLoaded(`${channel}/${number}/changes`, async () => {
    const document = orThrow(parseConfigBlock(checked.block!));
    if (number === 0) return { document, changes: changesBetween(null, document.config) };
    const previous = await verification.check(number - 1);
    const before = await verification.check(requireVerified(previous).header.configNumber);
    const { config } = orThrow(parseConfigBlock(requireVerified(before)));
    return { document, changes: changesBetween(config, document.config) };
  });
  return (
    <section>
      <h2>{number === 0 ? 'Initial settings' : 'Changed settings'}</h2>
      <WhenLoaded loaded={loaded}>
        {({ document, changes }) => (
          <>
            <table class="changes" hidden={changes.length === 0}>
              <Head names={number > 0 ? ['setting', 'before', 'after'] : ['setting', 'value']} />
              <tbody>
                {changes.map(({ setting, before, after }) => (
                  <tr key={setting}>
                    <th scope="row">{setting}</th>
                    {number > 0 && <td class="quiet">{before ?? '–'}</td>}
                    <td>{after ?? 'removed'}</td>
                  </tr>
                ))}
              </tbody>
            </table>
            {changes.length === 0 && (
              <p>No settings changed. This block completes a membership change.</p>
            )}
            {number > 0 && <p>{approvalText(document)}</p>}
          </>
        )}
      </WhenLoaded>
      <p>
        <a href={settingsHref(channel)}>Current settings</a>
      </p>
    </section>
  );
}

function approvalText(document: ConfigDocument): string {
  const signers = signersOf(document);
  const how = document.recovered ? 'The channel was recovered after losing its majority. ' : '';
  return signers.length === 0
    ? `${how}Only the leader's signature was required.`
    : `${how}Signed by ${namesText(signers)}.`;
}
