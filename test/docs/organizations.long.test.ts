/**
 * Runs docs/guides/organizations.md with four organizations, each with its own directory, CA and NATS
 * server.
 */
import { execFile, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connect } from '@cairn/client';
import { afterAll, beforeAll, describe, expect } from 'vitest';
import { type ClusterJson, commandsIn } from '../cli/support.ts';
import { cairnProgram, environmentWithoutSettings, shortTimeout } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { findNatsServer } from '../support/nats-server.ts';
import { freePorts } from '../support/ports.ts';
import { until } from '../support/until.ts';
import { checkout } from './checkout.ts';
import { story } from './story.ts';
import { wordsOf } from './transcript.ts';

const page = readFileSync(join(checkout, 'docs', 'guides', 'organizations.md'), 'utf8');
const founders = ['acme', 'globex', 'initech'];
const everyone = [...founders, 'umbrella'];

/** Returns the scripts of a section, except the one in which readers set their own variables. */
function scriptsIn(heading: string) {
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`))!;
  return [...section.matchAll(/^```sh\n# (.*)\n([\s\S]*?)^```$/gm)]
    .filter(([, , script]) => !script!.startsWith('export '))
    .map(([, who = '', script = '']) => ({
      parties: who === 'Every organization' ? founders : who.split(', '),
      script,
    }));
}

/** Gives each organization its own ports. */
const wrapper = `#!/bin/sh
case "$*" in
  init*) set -- "$@" --nats-port $((PORT + 1)) --http-port $((PORT + 2)) --operations-port $((PORT + 5)) ;;
esac
exec "${process.execPath}" "${cairnProgram}" "$@" --dir "$CAIRN_DIR"
`;

const hasOpenSsl = spawnSync('openssl', ['version']).status === 0;

describe.skipIf(!hasOpenSsl)('in the guide', () => {
  let root: GuardedDirectory;
  let firstPort: number;
  const dirOf = (party: string) => join(root.path, party, 'cluster');
  const seedOf = (party: string) => join(dirOf(party), 'keys', `${party}-shop.signing.nk`);
  const as = (party: string) => commandsIn(dirOf(party));
  const infoAt = async (party: string) =>
    JSON.parse(await as(party).done('channel', 'info', '-c', 'trade', '--json')).config;
  const exchanged: string[] = [];
  /** Every command that has succeeded, whether or not it is `cairn`. */
  const commands: string[] = [];

  async function runInShell(party: string, script: string): Promise<string> {
    const env = {
      ...environmentWithoutSettings(),
      ORG: party,
      HOST: 'localhost',
      PORT: `${firstPort + 8 * everyone.indexOf(party)}`,
      CAIRN_DIR: dirOf(party),
      PATH: [join(root.path, 'bin'), process.env.PATH].join(delimiter),
    };
    const options = { cwd: join(root.path, party), env };
    // The trace has a line for each command, and so for each iteration of a loop.
    const { stdout, stderr } = await promisify(execFile)('bash', ['-exc', script], options);
    commands.push(...(stderr.match(/(?<=^\++ ).*/gm) ?? []));
    return stdout;
  }

  /** Runs plain commands in this process, which saves the startup time of each. */
  async function runHere(party: string, script: string): Promise<string> {
    const cwd = join(root.path, party);
    let output = '';
    for (const line of script.trim().split('\n')) {
      const words = wordsOf(line)
        .slice(1)
        .map((word) => (/\.(yaml|genesis|tlog-proof)$/.test(word) ? join(cwd, word) : word));
      const reply = /channel (join|config apply)|organization (add|replace-key)/.test(line)
        ? ['--yes']
        : [];
      output += await as(party).done(...words, ...reply);
      commands.push(line);
    }
    return output;
  }

  /** Runs a script, and then sends the files that it has written or signed to everyone. */
  async function shell(party: string, script: string): Promise<string> {
    const cwd = join(root.path, party);
    const isPlain = /^(cairn [^$\n]+\n)+$/.test(script);
    const stdout = await (isPlain ? runHere : runInShell)(party, script);
    for (const [, name = ''] of script.matchAll(/(?:--out|sign -f) (\S+)/g)) {
      const file = name.replace('$ORG', party);
      exchanged.push(readFileSync(join(cwd, file), 'latin1'));
      for (const other of everyone.filter((each) => each !== party)) {
        copyFileSync(join(cwd, file), join(root.path, other, file));
      }
    }
    return stdout;
  }

  async function play(scripts: ReturnType<typeof scriptsIn>, only?: string): Promise<string> {
    let output = '';
    for (const { parties, script } of scripts) {
      for (const party of only ? [only] : parties) output += await shell(party, script);
    }
    return output;
  }

  const clientOf = (party: string) => {
    const { nats, creds }: ClusterJson = JSON.parse(
      readFileSync(join(dirOf(party), 'cluster.json'), 'utf8'),
    );
    return connect({ servers: nats, credentials: creds });
  };

  const receipts: { id: string; blockHash: string }[] = [];
  let isLoading = true;
  let load: Promise<void> | undefined;

  /** Submits without a pause, and retries under the same id while the channel is unavailable. */
  async function runLoad(): Promise<void> {
    const client = await clientOf('acme');
    while (isLoading) {
      const id = `load-${receipts.length}`;
      const receipt = await client
        .channel('trade', { author: seedOf('acme') })
        .submit(id, { id })
        .catch(() => null);
      if (receipt !== null) receipts.push(receipt);
      await sleep(100);
    }
    await client.close();
  }

  async function untilOrdering(): Promise<void> {
    const count = receipts.length;
    await until('the load gets receipts', () => receipts.length > count + 1, 60_000);
  }

  /** A proposal succeeds only if all known orderers respond, and changes nothing. */
  async function untilConnected(...parties: string[]): Promise<void> {
    const definition = join(root.path, 'probe.yaml');
    writeFileSync(definition, 'channel: probe\n');
    const words = ['channel', 'create', '-f', definition, '--out', join(root.path, 'probe')];
    for (const party of parties) {
      await expect.poll(async () => (await as(party).here(...words)).stderr).toBe('');
    }
  }

  const untilVoters = (...names: string[]) =>
    expect
      .poll(
        async () => {
          const { nodes, outgoing } = await infoAt('acme');
          const voters = nodes.filter((node: { votes: boolean }) => node.votes);
          return [...voters.map(({ name }: { name: string }) => name).sort(), ...outgoing];
        },
        { interval: 500, timeout: 60_000 },
      )
      .toEqual(names);

  /** Follows the guide up to the loss, and returns the steps that restore the machine. */
  async function backUpAndLoseMachine(party: string) {
    const [backUp, restore] = scriptsIn('Replace a lost machine');
    await play([backUp!], party);
    await as(party).done('orderer', 'kill', `${party}-1`);
    await as(party).done('down');
    rmSync(dirOf(party), { recursive: true });
    await untilOrdering();
    return restore!;
  }

  beforeAll(async () => {
    root = makeGuardedDirectory('cairn-organizations-', { hasDetached: true });
    firstPort = (await freePorts(32))[0]!;
    for (const name of [...everyone, 'bin']) mkdirSync(join(root.path, name));
    writeFileSync(join(root.path, 'bin', 'cairn'), wrapper, { mode: 0o755 });
  });
  afterAll(async () => {
    isLoading = false;
    await load;
    await root?.remove();
  });

  const step = story('organizations run a channel together, from its setup to its recovery');

  step('three organizations start their servers, which creates no channel', async () => {
    await play(scriptsIn('Set up each organization'));
    const { channels } = JSON.parse(await as('acme').done('channel', 'list', '--json'));
    expect(channels).toEqual([]);
    await untilConnected(...founders);
    await expect
      .poll(async () => (await as('acme').here('status')).stdout)
      .toContain('3 of 3 orderers up');
    expect((await as('acme').here('doctor')).stdout).toContain(
      'globex: Its orderers are reachable',
    );
  });

  step(
    'a channel starts only when every organization has joined, after at most 20 commands in total',
    async () => {
      const [create, consent, use] = scriptsIn('Create a channel');
      expect(await play([create!])).toMatch(/2 of 3 for a change/);
      const alone = await as('acme').here(
        'channel',
        'create',
        '-f',
        join(root.path, 'acme', 'trade.yaml'),
      );
      expect([alone.exitCode, alone.stderr]).toEqual([2, expect.stringContaining('must consent')]);
      const genesis = join(root.path, 'acme', 'trade.genesis');
      const unconfirmed = await as('globex').here('channel', 'join', '-f', genesis);
      expect(unconfirmed.stderr).toMatch(/voter initech-1 +U\w+ \(initech\)[\s\S]*Add --yes/);
      expect(await play([consent!], 'initech')).toContain(
        'acme-1 has not joined, globex-1 has not joined',
      );
      expect(await play([consent!], 'acme')).toContain('has not started: globex-1 has not joined.');
      const again = await as('acme').done('channel', 'join', '-f', genesis, '--yes', '--json');
      expect(JSON.parse(again)).toMatchObject({ state: 'prepared', waitingFor: ['globex-1'] });
      expect(await play([consent!], 'globex')).toContain('globex-1 joined trade');
      expect(commands.filter((line) => line.startsWith('cairn up'))).toHaveLength(3);
      expect(commands.length, commands.join('\n')).toBeLessThanOrEqual(20);
      const unsigned = await as('acme').here('submit', '-c', 'trade', 'unsigned', '--json');
      expect(unsigned.stdout).toContain('NOT_SIGNED');
      await play([use!]);
      load = runLoad();
      await untilOrdering();
    },
  );

  step('a channel does not start after an organization has withdrawn its consent', async () => {
    const [definition, genesis] = ['draft.yaml', 'draft.genesis'].map((it) => join(root.path, it));
    writeFileSync(definition!, 'channel: draft\n');
    await as('acme').done('channel', 'create', '-f', definition!, '--out', genesis!);
    const joinAs = (party: string) => as(party).done('channel', 'join', '-f', genesis!, '--yes');
    const withdrawAs = (party: string) =>
      as(party).done('channel', 'remove', '-c', 'draft', '--yes');
    await joinAs('acme');
    await joinAs('globex');
    expect((await as('acme').here('status')).stdout).toContain(
      'started: initech-1 has not joined.',
    );
    const { orderers }: ClusterJson = JSON.parse(
      readFileSync(join(dirOf('acme'), 'cluster.json'), 'utf8'),
    );
    await expect
      .poll(async () => (await fetch(`${orderers[0]!.operations}/readyz`)).status)
      .toBe(200);
    expect(await withdrawAs('acme')).toContain('withdrawn from acme-1.');
    expect(await joinAs('initech')).toContain('has not started: acme-1 has not joined.');
    for (const party of ['globex', 'initech']) await withdrawAs(party);
    await as('globex').done('status');
  });

  step("a NATS server rejects another organization's login", async () => {
    const nkey = join(dirOf('globex'), 'keys', 'globex-admin.nk');
    const { stderr } = await as('acme').here('status', '--nkey', nkey, '--json');
    expect(stderr).toMatch(/NOT_AUTHENTICATED|login/);
  });

  step('a setting changes with two signatures, but not with one', async () => {
    const [propose, ...rest] = scriptsIn('Change a setting');
    await play([propose!]);
    await expect(play(rest.slice(-1))).rejects.toThrow(/signature/);
    await play(rest);
    expect((await infoAt('initech')).batch.timeoutMs).toBe(50);
    expect(await play(rest.slice(-1))).toContain('already took effect');
  });

  step('a writer is added by name, and the others see that name', async () => {
    await play(scriptsIn('Add or replace a writer'));
    await as('acme').done('submit', '-c', 'trade', '--id', 'bill', '--author', 'acme-billing', 'x');
    const shown = await as('initech').done('fetch', 'bill', '-c', 'trade');
    expect(shown).toContain('acme-billing (acme)');
  });

  step('a proof names the organization that wrote a transaction', async () => {
    expect(await play(scriptsIn('Prove who wrote a transaction'))).toMatch(
      /initech-shop \(initech\).*endorsed by initech-1, a member in the genesis block/s,
    );
  });

  step("an orderer's key is replaced", async () => {
    await play(scriptsIn("Replace an orderer's key"));
    await untilVoters('acme-2', 'globex-1', 'initech-1');
    await untilOrdering();
  });

  step('an administrator key is replaced, and the old one loses its powers', async () => {
    const { administrator: old } = JSON.parse(
      await as('acme').done('organization', 'list', '--json'),
    ).organizations[0];
    const copy = join(root.path, 'copy');
    cpSync(dirOf('acme'), copy, { recursive: true, filter: (path) => !/\/(data|run)$/.test(path) });
    const scripts = scriptsIn('Replace an administrator key');
    const steps = scripts.map((it) => ({ ...it, script: it.script.replace('$OLD_KEY', old) }));
    await play(steps.slice(0, -1));
    expect((await as('globex').here('doctor')).stdout).toContain(`${old} is an administrator`);
    await play(steps.slice(-1));
    const { keys, required } = (await infoAt('globex')).policies.admins;
    expect([keys.length, required, keys.includes(old)]).toEqual([3, 2, false]);
    const drained = await commandsIn(copy).here('orderer', 'drain', 'acme-2', '--json');
    expect(drained.stdout + drained.stderr).toContain('NOT_AN_OPERATOR');
    rmSync(copy, { recursive: true });
    await as('acme').done('orderer', 'undrain', 'acme-2');
    await untilOrdering();
  });

  step('a route certificate is renewed', async () => {
    const certificate = () => readFileSync(join(dirOf('initech'), 'tls', 'nats.pem'), 'utf8');
    const before = certificate();
    await play(scriptsIn('Renew a certificate'));
    expect(certificate()).not.toBe(before);
    await untilConnected('initech');
    await untilOrdering();
  });

  step('a CA is replaced, and the routes return once the others have added the file', async () => {
    await shell(
      'initech',
      'mv $CAIRN_DIR/tls $CAIRN_DIR/tls.old\ncairn organization export --out initech.yaml --yes',
    );
    for (const party of ['acme', 'globex'])
      await shell(party, 'cairn organization add initech.yaml\n');
    await untilConnected(...founders);
    await untilOrdering();
  });

  step('a fourth organization is added', async () => {
    await play(scriptsIn('Set up each organization'), 'umbrella');
    const [exchange, ...rest] = scriptsIn('Add an organization');
    await play([exchange!]);
    await untilConnected('acme', 'umbrella');
    await untilOrdering();
    await play(rest);
    await untilVoters('acme-2', 'globex-1', 'initech-1', 'umbrella-1');
    const { admins } = (await infoAt('umbrella')).policies;
    expect([admins.keys.length, admins.required]).toEqual([4, 3]);
    await untilOrdering();
  });

  step('a removed organization can neither read nor write, and keeps its blocks', async () => {
    const early = await as('acme').here('organization', 'remove', 'initech');
    expect(early.stderr).toMatch(
      /trade still lists initech-1.* the administrator of initech.*from initech-shop.*--yes/,
    );
    const nkey = join(dirOf('globex'), 'keys', 'globex-client.nk');
    const blind = await as('acme').here('organization', 'remove', 'initech', '--nkey', nkey);
    expect(blind.stderr).toMatch(/Cannot check the channels.*--yes/);
    const scripts = scriptsIn('Remove an organization');
    await play(scripts.slice(0, -1));
    await untilVoters('acme-2', 'globex-1', 'umbrella-1');
    await as('acme').done(
      'submit',
      '-c',
      'trade',
      '--author',
      'acme-shop',
      '--id',
      'afterward',
      'secret',
    );
    const late = await as('acme').here(
      'submit',
      '-c',
      'trade',
      '--author',
      seedOf('initech'),
      '--json',
      'x',
    );
    expect(late.stdout).toContain('NOT_A_WRITER');
    const limits = ['-c', 'trade', ...shortTimeout];
    const [read, write] = await Promise.all([
      as('initech').here('fetch', '--id', 'afterward', ...limits),
      as('initech').here('submit', '--author', 'initech-shop', '--id', 'intruder', 'x', ...limits),
    ]);
    expect([read.exitCode, write.exitCode]).not.toContain(0);
    expect((await as('acme').here('fetch', '--id', 'intruder', '-c', 'trade')).exitCode).toBe(3);
    expect(write.stderr).toContain('initech-1 was removed from channel trade');
    for (const command of ['status', 'doctor']) {
      const { stdout } = await as('initech').here(command);
      expect(stdout).toContain('No orderer of acme is reachable');
      expect(stdout).toContain('initech-1 was removed from trade');
      expect(stdout).toContain('Your orderers were removed from trade');
      expect(stdout).not.toMatch(/Quorum lost|voters are up|cairn recover/);
    }
    const rejected = () => readFileSync(join(dirOf('acme'), 'logs', 'nats-server.log'), 'utf8');
    await expect.poll(rejected).toMatch(/TLS route handshake error/);
    const output = await play(scripts.slice(-1));
    const [, blocks] = /trade: (\d+) blocks/.exec(output.replaceAll(',', '')) ?? [];
    expect(Number(blocks), output).toBeGreaterThan(5);
    await untilOrdering();
  });

  step('an organization restores a lost machine without help from the others', async () => {
    const { nextNodeId } = await infoAt('acme');
    await play([await backUpAndLoseMachine('globex')]);
    expect((await infoAt('acme')).nodes).toContainEqual(
      expect.objectContaining({ name: 'globex-1', id: nextNodeId, votes: true }),
    );
    await untilVoters('acme-2', 'globex-1', 'umbrella-1');
    await as('globex').done('submit', '-c', 'trade', '--author', 'globex-shop', 'restored');
  });

  step('the channel recovers after two of three organizations lose their data', async () => {
    // The last receipts may be for blocks that only the two lost orderers have.
    isLoading = false;
    await load;
    await as('acme').done('verify', '-c', 'trade');
    for (const party of ['globex', 'umbrella']) {
      await as(party).done('orderer', 'kill', `${party}-1`);
      rmSync(join(dirOf(party), 'data'), { recursive: true });
    }
    isLoading = true;
    load = runLoad();
    const [start, ...rest] = scriptsIn('Recover from the loss of a majority');
    for (const party of start!.parties) {
      await expect(play([start!], party)).rejects.toThrow('trade has no leader');
    }
    await untilConnected('globex', 'umbrella');
    await play(rest);
    await untilVoters('acme-2', 'globex-1', 'umbrella-1');
    await untilOrdering();
  });

  step('an organization that has also lost its signing seed replaces its orderer', async () => {
    const [extract, start] = (await backUpAndLoseMachine('umbrella')).script.split('\n');
    await shell('umbrella', `${extract}\nrm $CAIRN_DIR/keys/umbrella-1.signing.nk\n${start}`);
    const recast = (text: string) => text.replaceAll('acme', 'umbrella').replace('initech', 'acme');
    for (const { parties, script } of scriptsIn("Replace an orderer's key"))
      await play([{ parties: parties.map(recast), script: recast(script) }]);
    await untilVoters('acme-2', 'globex-1', 'umbrella-2');
    await untilOrdering();
  });

  step('everyone verifies the ledger, which holds every acknowledged transaction', async () => {
    isLoading = false;
    await load;
    for (const party of ['acme', 'globex', 'umbrella'])
      await as(party).done('verify', '-c', 'trade');
    const client = await clientOf('umbrella');
    const repeated = await Promise.all(
      receipts.map(({ id }) =>
        client.channel('trade', { author: seedOf('acme') }).submit(id, { id }),
      ),
    );
    expect(repeated).toMatchObject(
      receipts.map(({ blockHash }) => ({ blockHash, duplicate: true })),
    );
    await client.close();
  });

  step('no private key has left its directory', () => {
    const filesOf = (party: string) =>
      readdirSync(join(root.path, party), { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile() && !entry.name.endsWith('.mdb'))
        .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1'))
        .join('\n');
    const secrets = /\bSU[A-Z2-7]{56}\b|(?<=PRIVATE KEY-----\n.+\n)[\w+/]{64}/g;
    const texts = everyone.map(filesOf);
    for (const text of texts) {
      const elsewhere = [...texts.filter((other) => other !== text), ...exchanged].join('\n');
      const own = text.match(secrets) ?? [];
      expect(own.length).toBeGreaterThanOrEqual(8);
      expect(own.filter((secret) => elsewhere.includes(secret))).toEqual([]);
    }
  });

  step('the supplied NATS configuration accepts the generated files', () => {
    const dir = dirOf('acme');
    for (const name of ['nats-server.conf', 'nats-organization.conf']) {
      copyFileSync(join(checkout, 'deploy', 'nats', name), join(dir, name));
    }
    const env = {
      NATS_NAME: 'acme',
      NATS_CERT_FILE: join(dir, 'tls', 'nats.pem'),
      NATS_KEY_FILE: join(dir, 'tls', 'nats.key'),
      NATS_ROUTE_CA_FILE: join(dir, 'nats', 'route-ca.pem'),
    };
    const words = ['-t', '--config', join(dir, 'nats-organization.conf')];
    const { status, stderr } = spawnSync(findNatsServer(), words, { env });
    expect(status, `${stderr}`).toBe(0);
  });
});
