/**
 * Throws a clear error on unsupported versions of Node.js. This module must be imported first,
 * before any code that uses newer features.
 */

/** Must match `engines` in package.json. */
export const NODE_VERSION_MIN = '26.1';

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
const [majorMin = 0, minorMin = 0] = NODE_VERSION_MIN.split('.').map(Number);
if (major < majorMin || (major === majorMin && minor < minorMin)) {
  throw new Error(
    `@cairn/client needs Node.js ${NODE_VERSION_MIN} or newer; this is ${process.versions.node}. Install a newer version from https://nodejs.org.`,
  );
}
