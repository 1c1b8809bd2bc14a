/** Verifies transaction proofs, which users can select here or drop on any page of a channel. */
import { basisText, fromHex, type VerifiedProof } from '@cairn/ledger';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import type { ChannelSummary } from './api.ts';
import type { Certification } from './certification.ts';
import { type Field, Fields } from './fields.tsx';
import { useLoaded, WhenLoaded } from './loading.tsx';
import { Payload } from './payload.tsx';
import { blockHref, proofHref } from './places.ts';
import {
  checkProofFile,
  PROOF_BYTES_MAX,
  type ProofChannel,
  type ProofVerdict,
  textIn,
} from './proof-file.ts';
import { bytesText, namesText, numberText } from './text.ts';
import type { WatchProps } from './watch.ts';

interface OpenedFile {
  readonly name: string;
  /** Null if the file is unreadable or too large to be a proof. */
  readonly text: string | null;
  readonly byteCount: number;
}

const FILES_MAX = 20;
/** The number of channel id characters that `cairn` prints. */
const SHORT_ID = 20;

/**
 * Module state, so that the files survive a switch to another channel. Updates need no
 * notification, because the page re-renders several times a second.
 */
let opened: readonly OpenedFile[] = [];

async function openFiles(files: Iterable<File>): Promise<void> {
  const read = async (file: File): Promise<OpenedFile> => {
    const isSmall = file.size <= PROOF_BYTES_MAX;
    const bytes = isSmall ? await file.arrayBuffer().catch(() => null) : null;
    const text = bytes === null ? null : textIn(new Uint8Array(bytes));
    return { name: file.name, text, byteCount: file.size };
  };
  opened = await Promise.all([...files].slice(0, FILES_MAX).map(read));
}

/** Handles dropped files. By default, the browser would leave the console to display them. */
export function useDroppedFiles(show: () => void): void {
  useLayoutEffect(() => {
    const hasFiles = ({ dataTransfer }: DragEvent): boolean =>
      dataTransfer?.types.includes('Files') ?? false;
    const allow = (event: DragEvent): void => {
      if (hasFiles(event)) event.preventDefault();
    };
    const take = (event: DragEvent): void => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      void openFiles(event.dataTransfer!.files).then(show);
    };
    addEventListener('dragover', allow);
    addEventListener('drop', take);
    return () => {
      removeEventListener('dragover', allow);
      removeEventListener('drop', take);
    };
  }, []);
}

interface ProofPageProps extends WatchProps {
  readonly channels: readonly ChannelSummary[];
}

export function ProofPage({ watch, channels }: ProofPageProps) {
  const { channel, channelId } = watch.info;
  const { certification } = watch.verification;
  const genesis = useLoaded(channelId, () => certification.genesis());
  return (
    <article class="page">
      <h1>Verify a proof</h1>
      <section class="drop">
        <label>
          Drop a proof on this page, or choose a file:{' '}
          <input
            type="file"
            multiple
            onChange={({ currentTarget }) => void openFiles(currentTarget.files ?? [])}
          />
        </label>
        <p class="quiet">
          <code>cairn prove</code> creates proof files (<code>.tlog-proof</code>). This browser
          verifies them against the genesis block of {channel}. Files are never uploaded.
        </p>
      </section>
      <WhenLoaded loaded={genesis}>
        {(bytes) => (
          <div aria-live="polite">
            {opened.map((file, at) => (
              <Verdict
                key={`${at}-${file.name}`}
                file={file}
                genesis={bytes}
                watch={watch}
                channels={channels}
              />
            ))}
          </div>
        )}
      </WhenLoaded>
    </article>
  );
}

function verdictOn({ text, byteCount }: OpenedFile, known: ProofChannel): ProofVerdict {
  if (text !== null) return checkProofFile(text, known);
  const isLarge = byteCount > PROOF_BYTES_MAX;
  const why = isLarge
    ? `It is too large: ${bytesText(byteCount)}.`
    : 'This browser cannot read it.';
  return { kind: 'no proof', why };
}

const headlines = { false: 'is invalid', damaged: 'is damaged', 'no proof': 'is not a proof' };

interface VerdictProps extends ProofPageProps {
  readonly file: OpenedFile;
  readonly genesis: Uint8Array;
}

function Verdict({ file, genesis, watch, channels }: VerdictProps) {
  const { channel, channelId } = watch.info;
  const { certification } = watch.verification;
  const { state } = certification;
  const verdict = useMemo(
    () => verdictOn(file, { channelId, genesis, state }),
    [file, genesis, state === undefined],
  );
  switch (verdict.kind) {
    case 'valid':
      return <ValidProof proof={verdict.proof} file={file.name} />;
    case 'old':
      return <OldProof proof={verdict.proof} file={file.name} certification={certification} />;
    case 'elsewhere': {
      const there = channels.find(({ channelId }) => channelId === verdict.channelId);
      return (
        <section class="verification">
          <h2 class="warning">{file.name} belongs to another channel</h2>
          <p>
            It is a proof for {verdict.channel} (channel id{' '}
            <code>{verdict.channelId.slice(0, SHORT_ID)}</code>), not for {channel}.{' '}
            {there !== undefined && <a href={proofHref(there.channel)}>Verify it there</a>}
          </p>
        </section>
      );
    }
    default:
      return <BadProof headline={`${file.name} ${headlines[verdict.kind]}`} why={verdict.why} />;
  }
}

const BadProof = ({ headline, why }: { readonly headline: string; readonly why: string }) => (
  <section class="verification">
    <h2 class="bad">✗ {headline}</h2>
    <p>{why}</p>
  </section>
);

interface ProofProps {
  readonly proof: VerifiedProof;
  readonly file: string;
  /** What the proof is trusted on. Defaults to the proof's own keys. */
  readonly basis?: string;
}

const PRESENT_TREE = 'the tree signed by the current voters';

/**
 * Replaced keys may have been stolen, so check the block against the current voters' checkpoint.
 */
function OldProof(props: ProofProps & { readonly certification: Certification }) {
  const { proof, file, certification } = props;
  const { block, blockHash } = proof;
  const found = useLoaded(blockHash, () => certification.certificateOf(block, fromHex(blockHash)));
  return (
    <WhenLoaded loaded={found}>
      {(certificate) =>
        certificate?.fault === null ? (
          <ValidProof proof={proof} file={file} basis={PRESENT_TREE} />
        ) : (
          <BadProof
            headline={`${file} ${headlines.false}`}
            why={`It was signed with keys that have since been replaced and may have been stolen. ${certificate?.fault ?? 'No orderer confirmed that the current voters have signed this block.'}`}
          />
        )
      }
    </WhenLoaded>
  );
}

function ValidProof({ proof, file, basis = basisText(proof) }: ProofProps) {
  const { id, channel, block, index, timestampMs, existedAtMs, voters, author, payload } = proof;
  const names = voters.map(({ name }) => name.replace(/^cairn\//, ''));
  const place = (
    <>
      transaction {numberText(index)} of{' '}
      <a href={blockHref(channel, block)}>block {numberText(block)}</a>
    </>
  );
  const dated = `${new Date(timestampMs).toLocaleString()}, according to a single orderer`;
  const ordered: Field =
    existedAtMs === null
      ? ['ordered', dated]
      : [
          'ordered',
          `before ${new Date(existedAtMs).toLocaleString()}`,
          timestampMs < existedAtMs && dated,
        ];
  const fields: readonly Field[] = [
    ['position', place],
    ordered,
    ['certified by', namesText(names), `based on ${basis}`],
    ['file', file],
    ...(author === null ? [] : [['author', <code>{author}</code>] as const]),
  ];
  return (
    <>
      <section class="verification">
        <h2 class="good">
          ✓ {id} is in {channel}
        </h2>
        <Fields fields={fields} />
      </section>
      <Payload payload={payload} />
    </>
  );
}
