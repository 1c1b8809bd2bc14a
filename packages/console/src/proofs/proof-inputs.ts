/**
 * The files and keys that the user has given to the proof verifier. They are module state, so that
 * they survive a switch to another page or channel.
 */
import { useState } from 'preact/hooks';
import { useListener } from '../browser/listener.ts';
import { type FileKind, kindOf, PROOF_BYTES_MAX } from './proof-file.ts';

export interface OpenedFile {
  readonly kind: FileKind;
  readonly name: string;
  /** Empty if the file is unreadable or too large, so that verification fails. */
  readonly bytes: Uint8Array;
}

interface ProofInputs {
  readonly files: readonly OpenedFile[];
  readonly witnessKeys: string;
}

let inputs: ProofInputs = { files: [], witnessKeys: '' };
let notify: (changed: ProofInputs) => void = () => {};

export function changeInputs(change: Partial<ProofInputs>): void {
  inputs = { ...inputs, ...change };
  notify(inputs);
}

export function useProofInputs(): ProofInputs {
  notify = useState(inputs)[1];
  return inputs;
}

/**
 * Opens files, which replace any previously opened files of the same kind. A file whose kind is not
 * recognized is assumed to be of the `expected` kind.
 */
export async function openFiles(chosen: Iterable<File>, expected: FileKind): Promise<void> {
  const read = async (file: File): Promise<OpenedFile> => {
    const content = file.size > PROOF_BYTES_MAX ? null : await file.arrayBuffer().catch(() => null);
    const bytes = new Uint8Array(content ?? new ArrayBuffer(0));
    const name = content === null ? `${file.name} (unreadable or too large)` : file.name;
    return { kind: kindOf(bytes) ?? expected, name, bytes };
  };
  const all = await Promise.all([...chosen].map(read));
  // Any number of proofs can be verified, but only against one block 0, state and policy.
  const added = all.filter(
    (file) => file.kind === 'proof' || file === all.find(({ kind }) => kind === file.kind),
  );
  const kept = inputs.files.filter(({ kind }) => !added.some((file) => file.kind === kind));
  changeInputs({ files: [...kept, ...added] });
}

/** Handles dropped files. By default, the browser would leave the page to display them. */
export function useDroppedFiles(show?: () => void): void {
  const handle = (event: DragEvent): void => {
    if (!event.dataTransfer?.types.includes('Files')) return;
    event.preventDefault();
    if (event.type === 'drop') void openFiles(event.dataTransfer.files, 'proof').then(show);
  };
  useListener('dragover', handle);
  useListener('drop', handle);
}
