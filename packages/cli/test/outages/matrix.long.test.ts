/**
 * Runs every command that changes something in every state. A command does what it reports, or fails
 * with the cause and says what it changed. Neither a command nor its advice loses a block.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { clientName, withClusterUser } from '@cairn/cluster';
import { settingsOf } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { examineCluster } from '../../src/doctor/cluster.ts';
import { examinePartners } from '../../src/doctor/organization.ts';
import { rows } from './commands.ts';
import { Deployment } from './deployment.ts';
import { enterState, type StateName, states } from './states.ts';

/** What an error must mention in each state. */
const causes: Readonly<Partial<Record<StateName, string>>> = {
  'a stale member answers first': '{third}|2 of 3 voters',
  'a minority is down': '{third}|2 of 3 voters',
  'a majority is down': 'no leader|{second}, {third}',
  'a namesake ledger exists': 'two ledgers share the name|In an organization',
  'a newcomer has not joined': '{outsider}|In an organization',
};

const ADMITS_CHANGE = /committed|no longer accepts transactions/i;

/** Everything that a failed command could have changed. */
function fingerprintOf(it: Deployment): string {
  const { keysDirectory, channelsDirectory } = it.directory();
  return JSON.stringify({
    settings: it.copies[0] && settingsOf(it.config),
    height: it.copies[0]?.height,
    running: it.host.orderers.map(({ name, channels }) => [name, channels.length]),
    keys: readdirSync(keysDirectory).map((file) => readFileSync(join(keysDirectory, file), 'utf8')),
    channels: readdirSync(channelsDirectory),
  });
}

/** Returns a check that `trade` still has all its blocks, and that other ledgers are untouched. */
function watchLedgers(it: Deployment, mayDelete = false): () => void {
  const before = it.storedHeights();
  return () => {
    const after = it.storedHeights();
    for (const [id, height] of before) {
      if (id !== it.channelId) expect(after.get(id), 'the other ledger').toBe(height);
      else if (!mayDelete) expect(after.get(id) ?? 0).toBeGreaterThanOrEqual(height);
    }
  };
}

/** Runs the complete commands that a text quotes, and agrees to every prompt. */
async function followAdvice(it: Deployment, text: string, check: () => void, owner = 'acme') {
  const quoted = [...text.matchAll(/["`]cairn ([^"`]+)["`]/g)].map(([, line]) => line!);
  for (const line of new Set(quoted)) {
    const isTemplate = /\b[A-Z]{3,}\b(?![^ ]*\/)|^(channel|member) \w+$/.test(line);
    if (isTemplate || /^(status|logs|verify)/.test(line)) continue;
    const typed = line.replace(/^up$/, 'up --detach').replace(/ (?=\w+\.(genesis|yaml))/, ' @');
    let result = await it.run(typed, owner);
    if (result.text.includes('Add --yes')) result = await it.run(`${typed} --yes`, owner);
    expect(result.exitCode, `${line}: ${result.text}`).not.toBe(exitCodes.usage);
    check();
  }
}

/** Returns the warnings of `status`, and of the checks that `doctor` makes through NATS. */
async function diagnose(it: Deployment): Promise<string> {
  const { text } = await it.run('status');
  const findings = await it.host.drive(
    withClusterUser(it.directory(), clientName, async (connection) => [
      ...(await examinePartners(connection, (work) => work(connection))),
      ...(await examineCluster(connection, { channels: ['trade'], orderers: [] }, [])),
    ]),
  );
  return [
    ...text.split('\n').filter((line) => /^ +!|^Start /.test(line)),
    ...findings
      // The administrator keys that the matrix adds belong to no organization.
      .filter(({ state, check }) => state !== 'ok' && check !== 'keys')
      .map((each) => `${each.message} ${each.remedy}`),
  ].join('\n');
}

/** The advice that each state must produce, and the steps that are described instead of quoted. */
const advice: Readonly<
  Partial<Record<StateName, { says: RegExp; owner?: string; act?: (it: Deployment) => unknown }>>
> = {
  'a stale member answers first': {
    says: /receives nothing from orderer3.*Repair the route/,
    act: (it) => Object.assign(it.host, { delayMs: () => 1 }),
  },
  'a minority is down': {
    says: /orderer3 does not answer.*start the orderer/,
    act: (it) => it.must('orderer start {third}'),
  },
  'a majority is down': { says: /Start the local cluster with "cairn up/ },
  'a namesake ledger exists': {
    says: /runs on initech-1.*Two ledgers with one name/,
    act: (it) => it.must('channel withdraw -c trade --yes', 'initech'),
  },
  'a newcomer has not joined': { says: /its owner runs "cairn channel join -f/, owner: 'initech' },
};

describe.each(Object.keys(states) as StateName[])('%s:', (state) => {
  test.each(Object.entries(rows))('%s', async (_, row) => {
    const it = await Deployment.start(states[state].layout ?? row.layout ?? 'oneOwner');
    await enterState(it, state, row.prepare);
    if (row.startsFirst) it.host.kill(it.names.first);
    const [before, check] = [fingerprintOf(it), watchLedgers(it, row.deletesLedger)];
    const isUnnecessary = row.rejectsLiveChannel && it.leader !== undefined;
    const limit = row.line.startsWith('member') ? ' --timeout-ms 30000' : '';

    const { exitCode, text } = await it.run(row.line + limit, 'acme', row.environment);
    if (isUnnecessary) {
      expect(text).toMatch(/needs no recovery|No channels need/);
      expect(fingerprintOf(it)).toBe(before);
    } else if (exitCode === 0) expect(row.isDone(it, text), text).toBe(true);
    else {
      expect(row.mayFail ?? [], text).toContain(state);
      expect(text).toMatch(new RegExp(it.expand(causes[state]!)));
      it.wait(2_000);
      if (fingerprintOf(it) !== before) expect(text).toMatch(ADMITS_CHANGE);
    }
    check();
    await followAdvice(it, text, check);
  });

  test('the advice of status and doctor restores a healthy channel', async () => {
    const it = await Deployment.start(states[state].layout ?? 'oneOwner');
    await enterState(it, state);
    // The diagnosis of a silent member changes once its silence has lasted long enough.
    it.wait(10_000);
    const { says = /^$/, owner, act } = advice[state] ?? {};
    const [text, check] = [await diagnose(it), watchLedgers(it)];
    expect(text).toMatch(says);
    await followAdvice(it, text, check, owner);
    await act?.(it);
    it.wait(10_000);
    expect(await diagnose(it)).toBe('');
    await it.must('submit -c trade --author {seed} payment');
    check();
  });
});
