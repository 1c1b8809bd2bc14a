/** Old releases of Node.js lack it, and would end with a syntax error for a named import. */
import * as crypto from 'node:crypto';

export const { hash } = crypto;
