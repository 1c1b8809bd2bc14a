/**
 * Re-exports `crypto.hash`. Old Node.js versions do not have this function, so a named import would
 * fail there with a syntax error.
 */
import * as crypto from 'node:crypto';

export const { hash } = crypto;
