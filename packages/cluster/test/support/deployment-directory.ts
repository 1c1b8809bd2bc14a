/** A cluster directory for one machine, which no test contacts. */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeDirectory, writeFile } from '@cairn/platform/files';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, beforeAll } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { prepareMachines } from '../../src/machines/setup.ts';

export const target = { name: 'orderer1', host: 'a.invalid', runsNats: true, hasOrderer: true };

/** Returns a function that gives each test its own copy of the directory. */
export function useDeploymentDirectory() {
  const root = temporaryFolder(afterAll);
  const authority = makeAuthority(root);
  const original = clusterDirectoryAt(join(root, 'cluster'));
  beforeAll(async () => {
    makeDirectory(join(original.directory, 'tls'));
    writeFile(original.authority, readFileSync(authority.caFile));
    writeFile(original.authorityKey, readFileSync(authority.caKeyFile));
    await prepareMachines(original, { machines: [{ host: target.host }] });
  });
  return () => {
    const copy = clusterDirectoryAt(temporaryFolder());
    cpSync(original.directory, copy.directory, { recursive: true });
    return copy;
  };
}
