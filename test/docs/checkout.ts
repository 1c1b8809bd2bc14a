/** The repository root, whether this file runs from source or from the build. */
import { fileURLToPath } from 'node:url';

export const isBuilt = import.meta.url.includes('/dist/');

export const checkout = fileURLToPath(new URL(isBuilt ? '../../..' : '../..', import.meta.url));
