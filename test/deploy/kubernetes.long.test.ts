/** The quick tests render the overlays without kubectl, so both must give the same result. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../support/folder.ts';
import { hasProgram } from '../support/programs.ts';
import { kustomize } from './support/kustomize.ts';
import { type Manifest, manifestsIn } from './support/manifests.ts';
import { overlays, prepareOverlay } from './support/overlays.ts';

/**
 * Sorts the manifests, and removes name hashes and base64 line breaks, which differ between tools.
 */
function comparable(manifests: readonly Manifest[]): unknown[] {
  const text = (manifest: Manifest): string =>
    JSON.stringify(manifest, (_key, value) =>
      typeof value === 'string' && /^[A-Za-z0-9+/=\n]+$/.test(value)
        ? value.replaceAll('\n', '')
        : value,
    ).replace(
      /("(?:orderer-configuration|orderer-keys|administrator-key|channels|nats-users|nats-routes|nats-configuration))-[a-z0-9]{10}"/g,
      '$1"',
    );
  return manifests
    .map((manifest) => JSON.parse(text(manifest)) as Manifest)
    .toSorted((left, right) => nameOf(left).localeCompare(nameOf(right)));
}

const nameOf = ({ kind, metadata }: Manifest): string => `${kind}/${metadata.name}`;

test.runIf(hasProgram('kubectl')).each(overlays)(
  'the overlay %s matches the output of kubectl',
  async (overlay, count) => {
    const place = await prepareOverlay(temporaryFolder(), overlay, count);
    const text = execFileSync('kubectl', ['kustomize', place], {
      encoding: 'utf8',
      timeout: 60_000,
    });
    expect(comparable(kustomize(place))).toEqual(comparable(manifestsIn(text)));
  },
);
