/** The proofs in `test/data/witnessed`, which litewitness and omniwitness cosigned. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const folder = import.meta.url.includes('/dist/') ? '../../data' : '../data';

export const witnessedPath = (name: string): string =>
  fileURLToPath(new URL(`${folder}/witnessed/${name}`, import.meta.url));

const textOf = (name: string): string => readFileSync(witnessedPath(name), 'utf8');
const proof = textOf('payment.tlog-proof');

export const witnessed = {
  genesis: readFileSync(witnessedPath('mychannel.genesis')),
  /** Requires the Ed25519 keys of both witnesses. */
  policy: textOf('outside.policy')
    .replace(/^witness q .*\n/m, '')
    .replace('all a b q', 'all a b'),
  proof,
  /** The proof without the cosignature of litewitness. */
  withoutQuorum: proof.replace(/^\u2014 lite\.example.*\n/m, ''),
  backdated: textOf('backdated.tlog-proof'),
  recovered: textOf('recovered.tlog-proof'),
  recoveredState: textOf('recovered.state'),
};
