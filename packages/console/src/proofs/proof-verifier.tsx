/**
 * The proof verifier, shared by the console and the offline file. A result depends only on the
 * inputs that the form shows, never on a server or on the time.
 */
import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import {
  checkProofFile,
  type FileKind,
  genesisIn,
  type ProofResult,
  textIn,
} from './proof-file.ts';
import { changeInputs, type OpenedFile, openFiles, useProofInputs } from './proof-inputs.ts';
import { ProofReport } from './proof-report.tsx';

const slots: Readonly<Record<FileKind, readonly [label: string, help: string]>> = {
  proof: ['Proof', 'A .tlog-proof file, which links one transaction to the ledger.'],
  genesis: ['Block 0', 'A .genesis file. This first block identifies the ledger and its servers.'],
  state: [
    'Trusted state (optional)',
    'A .state file from an administrator. It lists the current keys, so that replaced keys cannot forge a proof.',
  ],
  policy: [
    'Policy (optional)',
    "Your own .policy file, never the sender's. It lists the outside witnesses that must have signed.",
  ],
};

interface VerifierProps {
  /** The block 0 to use unless the user provides one. */
  readonly defaultGenesis?: OpenedFile | undefined;
  /** Renders additional information below a result. */
  readonly noteOn?: (result: ProofResult) => ComponentChildren;
}

export function ProofVerifier({ defaultGenesis, noteOn }: VerifierProps) {
  const { files, witnessKeys } = useProofInputs();
  const genesis = files.find(({ kind }) => kind === 'genesis') ?? defaultGenesis;
  const state = files.find(({ kind }) => kind === 'state');
  const policy = files.find(({ kind }) => kind === 'policy');
  const proofs = files.filter(({ kind }) => kind === 'proof');
  const reports = useMemo(() => {
    if (genesis === undefined) return [];
    const anchors = {
      genesis: genesisIn(genesis.bytes),
      state: state && textIn(state.bytes),
      policy: policy && textIn(policy.bytes),
      witnesses: witnessKeys.match(/[^\s,]+/g) ?? [],
    };
    return proofs.map(({ name, bytes }) => ({
      result: checkProofFile(textIn(bytes), anchors),
      sources: { proof: name, genesis: genesis.name, state: state?.name, policy: policy?.name },
    }));
  }, [files, genesis, witnessKeys]);
  return (
    <>
      <div class="screen-only">
        <p>Drop the files on this page, or choose them below. They never leave this browser.</p>
        <div class="slots">
          <Slot kind="proof" files={files} />
          <Slot kind="genesis" files={files} fallback={defaultGenesis?.name} />
          <Slot kind="state" files={files} />
          <Slot kind="policy" files={files} />
        </div>
        <label class="witnesses">
          Witness keys (optional)
          <input
            placeholder="witness.example/ledger+1a2b3c4d+…, separated by spaces"
            spellcheck={false}
            value={witnessKeys}
            onInput={({ currentTarget }) => changeInputs({ witnessKeys: currentTarget.value })}
          />
        </label>
      </div>
      <div aria-live="polite">
        {proofs.length > 0 && genesis === undefined && (
          <p class="warning">Add block 0 to verify the proof.</p>
        )}
        {reports.map((report, at) => (
          <ProofReport
            key={`${at}-${report.result.kind}`}
            {...report}
            note={noteOn?.(report.result)}
          />
        ))}
      </div>
      {reports.length > 0 && (
        <button type="button" class="screen-only" onClick={() => print()}>
          Print the result
        </button>
      )}
    </>
  );
}

function Slot(props: {
  readonly kind: FileKind;
  readonly files: readonly OpenedFile[];
  readonly fallback?: string | undefined;
}) {
  const { kind, files, fallback } = props;
  const [label, help] = slots[kind];
  const names = files.filter((file) => file.kind === kind).map(({ name }) => name);
  const choose = async (input: HTMLInputElement): Promise<void> => {
    const chosen = [...(input.files ?? [])];
    // Clear the input, so that choosing the same file again fires another event.
    input.value = '';
    await openFiles(chosen, kind);
  };
  const remove = () => changeInputs({ files: files.filter((file) => file.kind !== kind) });
  return (
    <div class={names.length > 0 ? 'slot filled' : 'slot'}>
      <label>
        <b>{label}</b>
        <small>{help}</small>
        <span class="file">{names.join(', ') || (fallback ?? 'Choose a file')}</span>
        <input type="file" class="unseen" multiple onChange={(e) => choose(e.currentTarget)} />
      </label>
      {names.length > 0 && (
        <button type="button" aria-label={`Remove ${names.join(', ')}`} onClick={remove}>
          ×
        </button>
      )}
    </div>
  );
}
