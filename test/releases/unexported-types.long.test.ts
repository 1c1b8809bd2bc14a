import { withPublishedModules } from '@cairn/tools/release/entry-points';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { listExports, listUsedTypes } from './unexported-types.ts';

test('each entry point exports every type that its signatures use', () => {
  withPublishedModules(checkout, (checker, modules) => {
    const client = listExports(checker, modules.get('client')!);
    for (const [entryPoint, module] of modules) {
      const own = listExports(checker, module);
      // The declarations of the test ledger import the client.
      const importable = entryPoint === 'testing' ? [...own, ...client] : own;
      const used = listUsedTypes(checker, own);
      // This type is several signatures away from any function.
      expect(used.map(({ name }) => name)).toContain('MemberRole');
      const missing = used.filter((type) => !importable.includes(type)).map(({ name }) => name);
      expect(missing, `Export these from ${entryPoint}, in supporting-types.`).toEqual([]);
    }
  });
}, 120_000);
