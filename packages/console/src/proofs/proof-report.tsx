/**
 * Explains the result of verifying one proof to an auditor. Times are in UTC, as in `cairn verify`.
 */
import { nobleCrypto, toHex, type VerifiedProof } from '@cairn/ledger';
import type { ComponentChildren } from 'preact';
import { type Field, Fields } from '../components/fields.tsx';
import { Payload } from '../components/payload.tsx';
import { bytesText, namesText, numberText, timeText } from '../text/format.ts';
import { previewOf } from '../text/preview.ts';
import type { ProofResult } from './proof-file.ts';

/** Longer payloads are abbreviated in print, so that a report fits on one page. */
const PRINTED_CHARACTERS = 800;
/**
 * A printed payload keeps its line breaks only up to this many lines, so that a report fits on one
 * page.
 */
const PRINTED_LINES = 6;

const headlines = {
  false: 'is invalid',
  damaged: 'was altered or damaged',
  'no proof': 'is not a proof',
  unchecked: 'cannot be verified',
  unwitnessed: 'does not meet the policy',
  elsewhere: 'belongs to another channel',
};

/** Where the inputs came from, which is usually a file name. */
export interface Sources {
  readonly proof: string;
  readonly genesis: string;
  readonly state: string | undefined;
  readonly policy: string | undefined;
}

export function ProofReport(props: {
  readonly result: ProofResult;
  readonly sources: Sources;
  readonly note: ComponentChildren;
}) {
  const { result, sources, note } = props;
  if (result.kind !== 'valid') {
    return (
      <section class="report">
        <h2 class="proof-result bad">
          ✗ {sources.proof} {headlines[result.kind]}
        </h2>
        <p>{result.why}</p>
        {note}
      </section>
    );
  }
  const { proof } = result;
  return (
    <section class="report">
      <h2 class="proof-result good">
        ✓ {proof.id} is in {proof.channel}
      </h2>
      {note}
      <div class="screen-only">
        <Payload payload={proof.payload} />
      </div>
      <PrintedPayload payload={proof.payload} />
      <Fields fields={factsOf(proof, sources)} />
      <h3>What you still have to trust</h3>
      <ul class="assumptions">
        {assumptionsOf(proof, sources).map(([claim, advice]) => (
          <li key={claim}>
            <b>{claim}</b> {advice}
          </li>
        ))}
      </ul>
    </section>
  );
}

function PrintedPayload({ payload }: { readonly payload: Uint8Array }) {
  const { form, text, isCut } = previewOf(payload, PRINTED_CHARACTERS);
  const lines = text.split(/(?<=↵)/);
  const isShort = lines.length <= PRINTED_LINES && text.length <= PRINTED_CHARACTERS / 2;
  return (
    <div class="print-only">
      <b>
        {isCut ? 'Only the start of the payload, which has' : 'Payload,'}{' '}
        {bytesText(payload.length)}
      </b>
      {form === 'hex' && ' (in hexadecimal)'}
      {/[⇥↵⇤]/.test(text) && ' (⇥ is a tab, ↵ is a line feed, and ⇤ is a carriage return)'}
      <pre>{isShort ? lines.join('\n') : text}</pre>
    </div>
  );
}

function factsOf(proof: VerifiedProof, sources: Sources): readonly (Field | false)[] {
  const { block, index, timestampMs, existedAtMs, author, payload, voters, witnesses } = proof;
  const { witnessedAtMs } = proof;
  const names = (signers: typeof voters) =>
    namesText(signers.map(({ name }) => name.replace(/^cairn\//, '')));
  return [
    ['Position', `transaction ${numberText(index)} of block ${numberText(block)}`],
    witnessedAtMs !== null && [
      'Witnessed before',
      timeText(witnessedAtMs, 0),
      'by the clocks of the witnesses',
    ],
    existedAtMs !== null && [
      'Recorded before',
      timeText(existedAtMs, 0),
      'by the clocks of a majority of the voters',
    ],
    ['Block time', timeText(timestampMs, 0), 'according to a single server, and not proved'],
    ['Signed by', names(voters) || 'nobody', 'the servers that keep this ledger, called voters'],
    witnesses.length > 0 && ['Witnessed by', names(witnesses)],
    author !== null && ['Author', <code>{author}</code>, 'the key that signed the transaction'],
    ['Channel id', <code>{proof.channelId}</code>],
    ['Payload SHA-256', <code>{toHex(nobleCrypto.sha256(payload))}</code>],
    ['Inputs', namesText(Object.values(sources).filter((name) => name !== undefined))],
  ];
}

function assumptionsOf({ restsOn, witnessedAtMs }: VerifiedProof, { state, policy }: Sources) {
  const assumptions: readonly (readonly [claim: string, advice: string] | false)[] = [
    [
      'The channel id is the right one.',
      'Anyone can create a ledger with the same name. Compare the id with a copy that you received independently of this proof, for example in a contract.',
    ],
    state !== undefined && [
      'The trusted state is genuine.',
      'It decides which signatures and blocks are accepted, so get it directly from an administrator of the channel.',
    ],
    restsOn !== null && [
      'The signing keys were not misused.',
      `Forging this proof takes ${keysText(restsOn)}. ${
        state === undefined
          ? 'Keys that have since been replaced still count. Add a trusted state to exclude them.'
          : 'Keys that were replaced before the trusted state do not count.'
      }`,
    ],
    policy !== undefined && [
      'The policy is your own.',
      'It decides which history and which witnesses count, so never take it from the sender of a proof.',
    ],
    witnessedAtMs === null
      ? [
          'Everyone is shown the same ledger.',
          'A majority of the voters could sign a second version. The key of an independent witness would guard against that.',
        ]
      : ['The witnesses are independent.', 'An honest witness signs only one version of a ledger.'],
    [
      'The content is true.',
      'The proof shows that this payload was recorded. It does not show that the payload is correct, or that no later transaction reversed it.',
    ],
  ];
  return assumptions.filter((assumption) => assumption !== false);
}

const keysText = ({ keys, voters, block }: NonNullable<VerifiedProof['restsOn']>): string =>
  `the ${voters === 1 ? 'key of the only voter' : `keys of ${keys} of the ${voters} voters`} listed in block ${numberText(block)}`;
