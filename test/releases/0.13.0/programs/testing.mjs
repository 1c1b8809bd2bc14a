// A unit test in which each kind of submission reports that its channel is frozen.
import assert from 'node:assert/strict';
import { startTestLedger } from '@cairn/testing';

const ledger = await startTestLedger();
const { channel } = ledger;

async function setFrozen(frozen) {
  const { config, settledBy } = await channel.configuration();
  const { nodes, nextNodeId, outgoing, ...settings } = config;
  await channel.configure({ ...settings, frozen }, { settledBy });
}

for (const submit of [
  (options) => channel.submit('login', options),
  (options) => channel.submitAtomic([{ id: 'event-2', payload: 'export' }], options),
  (options) => channel.submitMany([{ id: 'event-3', payload: 'logout' }], options),
]) {
  await setFrozen(true);
  const changes = [];
  let unfreezing;
  const onConnectionChange = (connected, reason) => {
    changes.push([connected, reason && reason.code]);
    if (reason?.code === 'FROZEN') unfreezing ??= setFrozen(false);
  };
  await submit({ untilCommitted: true, onConnectionChange });
  await unfreezing;
  assert.deepEqual(changes.find(([, code]) => code === 'FROZEN'), [false, 'FROZEN']);
  assert.deepEqual(changes.at(-1), [true, null]);
}
await ledger.close();
