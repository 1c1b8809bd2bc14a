// A channel's health verdict over REST.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const [{ http }] = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8')).orderers;
const channel = `${http}/v1/channels/mychannel`;
const json = async (url, options) => (await fetch(url, options)).json();

const { verdict, failuresTolerated, members } = await json(`${channel}/status`);
assert.deepEqual([verdict, failuresTolerated, members[0].state], ['healthy', 0, 'leader']);
