/**
 * Reads genesis block files. The format is binary, but users also save the text form that the REST
 * API returns.
 */
import { fromBase64, fromHex, LedgerError } from '@cairn/ledger';
import { decodeText, TextError, withoutSpaces } from '@cairn/platform';

/**
 * The first byte of every binary block (`HEADER_VERSION` in the ledger). A text file never starts
 * with this byte.
 */
const FIRST_BYTE = 0x01;

/** Decodes a genesis file that is in base64 or hex. Returns any other content unchanged. */
export function genesisIn(content: Uint8Array): Uint8Array {
  if (content[0] === FIRST_BYTE) return content;
  try {
    const text = withoutSpaces(decodeText(content, 'block 0'));
    if (/^(?:[0-9a-f]{2})+$/i.test(text)) return fromHex(text.toLowerCase());
    return /^[A-Za-z0-9+/]+={0,2}$/.test(text) ? fromBase64(text) : content;
  } catch (error) {
    if (error instanceof TextError || error instanceof LedgerError) return content;
    throw error;
  }
}
