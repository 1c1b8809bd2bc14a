/**
 * Generates and identifies an orderer's signing seed on its machine, so that only the public key
 * leaves it. These programs use Node.js alone, because the machine may have no Cairn or an older one.
 */
import { encodeKey, fromHex, PUBLIC_KEY_BYTES } from '@cairn/ledger';
import { quote } from './ssh.ts';
import { commitCommands, PRIVATE } from './transfer.ts';

export const seedPathOf = (name: string): string => `/etc/cairn/keys/${name}.signing.nk`;

const BASE32 = "const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';";

/** Prints a new seed in the format of `encodeSeed`. */
export const GENERATE_SEED = `${BASE32}
const body = [0x95, 0, ...require('node:crypto').randomBytes(32)];
let crc = 0;
for (const byte of body) {
  crc ^= byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
}
const bits = [...body, crc & 0xff, crc >> 8].map((byte) => byte.toString(2).padStart(8, '0'));
console.log((bits.join('') + '00').replace(/.{5}/g, (digit) => alphabet[parseInt(digit, 2)]));`;

/** Reads a seed, and prints its public key in hexadecimal. Prints nothing for a damaged seed. */
export const DERIVE_KEY = `${BASE32}
const { createPrivateKey, createPublicKey } = require('node:crypto');
const [text] = /SU[A-Z2-7]{56}/.exec(require('node:fs').readFileSync(0, 'utf8')) ?? process.exit();
const bits = [...text].map((digit) => alphabet.indexOf(digit).toString(2).padStart(5, '0'));
const seed = bits.join('').match(/.{8}/g).slice(2, 34).map((byte) => parseInt(byte, 2));
const key = Buffer.concat([Buffer.from('302e020100300506032b657004220420', 'hex'), Buffer.from(seed)]);
const pair = createPublicKey(createPrivateKey({ key, format: 'der', type: 'pkcs8' }));
console.log(pair.export({ format: 'der', type: 'spki' }).subarray(-32).toString('hex'));`;

/** Reports `signing-key`, for `parseReportedKey`. */
export function reportKeyCommands(name: string): string {
  const path = quote(seedPathOf(name));
  return `[ ! -e ${path} ] || node -e ${quote(DERIVE_KEY)} <${path} 2>/dev/null | report signing-key\n`;
}

export function parseReportedKey(report: string): string | null {
  const hex = report.trim();
  const isKey = hex.length === 2 * PUBLIC_KEY_BYTES && /^[\da-f]+$/.test(hex);
  return isKey ? encodeKey(fromHex(hex)!) : null;
}

/** Never replaces a seed, because a channel may list its key. */
export const unlessSeedExists = (name: string, commands: string): string =>
  `if [ ! -e ${quote(seedPathOf(name))} ]; then\n${commands}fi\n`;

export function generateSeedCommands(name: string): string {
  const path = seedPathOf(name);
  return `(umask 077; node -e ${quote(GENERATE_SEED)} >${quote(`${path}.new`)})
${commitCommands(path, PRIVATE)}`;
}
