/**
 * `access`: measures the cost of JWTs, the access log and HTTPS. One gateway for each configuration
 * serves the same cluster, and the gateways take turns under load.
 */
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { makeAuthority } from '../support/authority.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { freePorts } from '../support/ports.ts';
import { type Bench, say } from './bench.ts';
import { prepareWrk, wrkVersion } from './calls/wrk.ts';
import { dataFolder, type Flags, readFlags, UsageError } from './options.ts';
import { ScaleCluster, thisCheckout } from './scale/cluster.ts';
import { addChannel, alternate } from './scale/load.ts';
import { cpuSecondsOf } from './support/cpu-time.ts';
import { makeFolder } from './support/folder.ts';
import { describeMachine, settleDisk } from './support/machine.ts';
import { formatSpread, spreadOf } from './support/statistics.ts';

const CHANNEL = 'payments';
const PAYLOAD_BYTES = 256;
/** The access log is written after the last response, and counts toward the CPU time. */
const DRAIN_MS = 200;

const flags = {
  against: { value: '', meaning: 'another built checkout, measured with nothing configured' },
  connections: { value: 256, meaning: 'concurrent connections' },
  rounds: { value: 5, meaning: 'measurements of each configuration' },
  seconds: { value: 5, meaning: 'duration of one measurement' },
  'warm-up': { value: 6, meaning: 'unmeasured seconds of load on each gateway' },
  folder: dataFolder,
} as const satisfies Flags;

type Options = ReturnType<typeof readFlags<typeof flags>>;

interface Configuration {
  readonly name: string;
  /** The configuration that this one is compared with. They run one after the other. */
  readonly baseline?: string;
  readonly checkout?: string;
  readonly token?: string;
  readonly words: readonly string[];
}

export const accessBench: Bench = {
  name: 'access',
  summary: 'REST submissions with a static token, a JWT and the access log, and HTTPS',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const { against, rounds, seconds, connections } = options;
    if (Math.min(rounds, seconds, connections) < 1) {
      throw new UsageError('--rounds, --seconds and --connections must be at least 1.');
    }
    if (against !== '' && !existsSync(join(against, 'packages/cli/dist'))) {
      throw new UsageError(`${against} is not a built checkout. Run "npm ci" there first.`);
    }
    if (wrkVersion() === null) throw new Error('This benchmark needs wrk: apt-get install wrk');
    for (const line of describeMachine(options.folder)) say(line);
    say(`${rounds} rounds of ${seconds} s, ${connections} connections, ${PAYLOAD_BYTES} bytes`);
    const folder = makeFolder(options.folder);
    try {
      const setup = { folder: folder.path, checkout: thisCheckout };
      await ScaleCluster.run(setup, (cluster) => compare(cluster, options));
    } finally {
      await folder.remove();
    }
  },
};

/** Writes the files that the configurations need. */
function configurationsIn(folder: string, against: string): Configuration[] {
  const token = randomBytes(32).toString('base64url');
  const tokenSha256 = createHash('sha256').update(token).digest('hex');
  const users = [{ name: 'bench', tokenSha256, maySubmit: true, channels: null }];
  const usersIn = (name: string): string[] => {
    const path = join(folder, name, 'http-users.json');
    mkdirSync(join(folder, name));
    writeFileSync(path, JSON.stringify({ tokensRequired: true, users }));
    return ['--users-file', path];
  };
  const [withToken, withJwt] = [usersIn('static'), usersIn('oidc')];
  const jwt = issueJwt(join(folder, 'oidc'));
  const { certFile, keyFile } = makeAuthority(folder).certify('gateway', 'IP:127.0.0.1');
  const https = ['--https-cert-file', certFile, '--https-key-file', keyFile];
  const logged = [...withJwt, '--access-log', join(folder, 'access.log')];
  const other = against === '' ? [] : [{ name: 'other checkout', checkout: resolve(against) }];
  return [
    ...other.map((each) => ({ ...each, words: [] })),
    { name: 'nothing configured', words: [], ...(other[0] && { baseline: other[0].name }) },
    { name: 'JWT and access log', baseline: 'static token', token: jwt, words: logged },
    { name: 'static token', token, words: withToken },
    {
      name: 'static token, HTTPS',
      baseline: 'static token',
      token,
      words: [...withToken, ...https],
    },
  ];
}

/** Makes the gateway in `folder` trust a new issuer, and returns an RS256 token of that issuer. */
function issueJwt(folder: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const keys = [{ ...publicKey.export({ format: 'jwk' }), kid: 'bench' }];
  const [issuer, audience] = ['https://id.example.com', 'cairn-api'];
  const grants = [{ claim: ['roles'], value: 'billing', write: [CHANNEL] }];
  const issuers = [{ issuer, audience, jwksFile: 'keys.json', grants }];
  writeFileSync(join(folder, 'keys.json'), JSON.stringify({ keys }));
  writeFileSync(join(folder, 'http-access.json'), JSON.stringify({ issuers }));
  const exp = Math.floor(Date.now() / 1000) + 86_400;
  const signed = [
    { alg: 'RS256', typ: 'at+jwt', kid: 'bench' },
    { iss: issuer, aud: audience, sub: 'bench', exp, roles: ['billing'] },
  ]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
}

async function startGateway(
  { folder, broker, orderers }: ScaleCluster,
  configuration: Configuration,
  started: GuardedProcess[],
) {
  const { name, checkout = thisCheckout, token = null, words } = configuration;
  const [port] = await freePorts(1);
  const cli = join(checkout, 'packages/cli/bin/cairn.js');
  const place = ['--port', `${port}`, '--server', broker.url, '--dir', folder];
  const gateway = await startGuarded({
    command: process.execPath,
    parameters: [cli, 'gateway', ...place, ...words],
    outputFile: join(folder, `gateway-${port}.log`),
  });
  started.push(gateway);
  const isSettled = async () => !gateway.isRunning() || gateway.output().includes('Serving');
  await orderers[0]!.waitFor('the gateway started', isSettled, 50);
  if (!gateway.isRunning()) throw new Error(`The gateway exited:\n${gateway.output()}`);
  const scheme = words.includes('--https-cert-file') ? 'https' : 'http';
  const channelUrl = `${scheme}://127.0.0.1:${port}/v1/channels/${CHANNEL}`;
  const plan = { channelUrl, token, blocks: 0, sizeBytes: PAYLOAD_BYTES, folder };
  return {
    ...configuration,
    wrk: prepareWrk({ part: 'write', ...plan }),
    cpuSeconds: () => cpuSecondsOf([{ name, pid: gateway.pid }]).get(name)!,
    rates: [] as number[],
    cpuUs: [] as number[],
  };
}

async function compare(cluster: ScaleCluster, options: Options): Promise<void> {
  await addChannel(cluster, CHANNEL);
  const load = { callers: options.connections, processes: 1, seconds: options.seconds };
  const started: GuardedProcess[] = [];
  const gateways: Awaited<ReturnType<typeof startGateway>>[] = [];
  try {
    for (const configuration of configurationsIn(cluster.folder, options.against)) {
      const gateway = await startGateway(cluster, configuration, started);
      gateways.push(gateway);
      if (options['warm-up'] > 0) await gateway.wrk.run({ ...load, seconds: options['warm-up'] });
    }
    for (let round = 1; round <= options.rounds; round++) {
      for (const { name, wrk, cpuSeconds, rates, cpuUs } of alternate(gateways, round)) {
        settleDisk();
        const before = cpuSeconds();
        const { calls, seconds } = await wrk.run(load);
        await sleep(DRAIN_MS);
        rates.push(calls / seconds);
        cpuUs.push(((cpuSeconds() - before) * 1e6) / calls);
        say(`round ${round}, ${name}: ${Math.round(calls / seconds)} per second`);
      }
    }
  } finally {
    for (const gateway of started) await gateway.kill();
  }
  const show = (values: number[], digits: number) => formatSpread(spreadOf(values), digits);
  say('\n| Configuration | Per second | Gateway CPU per request (µs) | Paired throughput ratio |');
  say('|---|---|---|---|');
  for (const { name, baseline, rates, cpuUs } of gateways) {
    const base = gateways.find((each) => each.name === baseline);
    const ratios = base && rates.map((rate, round) => rate / base.rates[round]!);
    const ratio = ratios ? `${show(ratios, 2)} of ${baseline}` : '';
    say(`| ${name} | ${show(rates, 0)} | ${show(cpuUs, 0)} | ${ratio} |`);
  }
  say(`\nEach HTTPS measurement includes ${options.connections} TLS handshakes.`);
  say(`The access log has ${statSync(join(cluster.folder, 'access.log')).size} bytes.`);
}
