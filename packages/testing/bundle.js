/**
 * Bundles the built test ledger into one module, and prints its code and imports as JSON for
 * `npm run pack`.
 *
 * The bundle contains only the parts of the orderer that run in memory, so it needs neither LMDB
 * nor NATS. `@cairn/client` stays external, so that applications get their own classes and errors.
 */
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

const bundle = await rolldown({
  input: fileURLToPath(new URL('./dist/index.js', import.meta.url)),
  platform: 'node',
  tsconfig: false,
  external: (name) => name === '@cairn/client' || !/^(\.|\/|[A-Za-z]:|@cairn\/)/.test(name),
  treeshake: { moduleSideEffects: false },
});
const [{ code, imports }] = (await bundle.generate({ format: 'esm' })).output;
process.stdout.write(JSON.stringify({ code, imports }));
