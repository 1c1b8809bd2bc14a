import { afterEach, expect, test, vi } from 'vitest';
import { loadAvailableChannels } from '../../src/model/available-channels.ts';

afterEach(() => void vi.unstubAllGlobals());

/** The list of channels is empty, and the status of the cluster is `cluster`. */
const serve = (cluster: Response) =>
  vi.stubGlobal('fetch', async (path: string) =>
    path.endsWith('v1/cluster') ? cluster : Response.json({ channels: [] }),
  );

test('a removed organization is told of its removal, not to create a channel', async () => {
  const problems = [
    { code: 'DISK_FULL', message: 'The disk is full.', nextStep: 'Free some space.' },
    { code: 'MEMBER_REMOVED', message: 'acme-1 was removed from trade.', nextStep: 'Ask.' },
  ];
  serve(Response.json({ channels: [{ cause: 'MEMBER_REMOVED', problems }] }));
  await expect(loadAvailableChannels()).rejects.toThrow('acme-1 was removed from trade. Ask.');
});

test.each([
  ['has no channel', Response.json({ channels: [] })],
  ['hides its status from this user', Response.json({}, { status: 403 })],
])('a cluster that %s gets the general advice', async (_, cluster) => {
  serve(cluster);
  await expect(loadAvailableChannels()).rejects.toThrow('cairn channel create');
});
