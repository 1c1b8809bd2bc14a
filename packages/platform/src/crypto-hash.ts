/**
 * Re-exports `crypto.hash`. Old Node.js versions lack it, and a named import would fail there with
 * a syntax error.
 */
import * as crypto from 'node:crypto';

export const { hash } = crypto;
