/** `cairn channel info --state` during an outage, in virtual time. */
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';

const WARNING = 'may omit the newest blocks';

test('without a quorum, the trusted state is printed with a warning', async () => {
  const it = await Deployment.start('oneOwner');
  expect(await it.must('channel info -c trade --state')).not.toContain(WARNING);
  it.host.kill('orderer2', 'orderer3');
  it.wait(5_000);
  const text = await it.must('channel info -c trade --state');
  expect(text).toContain('"configBlock"');
  expect(text).toContain(WARNING);
});
