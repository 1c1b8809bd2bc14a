/** A deployment on simulated machines, installed from the packed CLI with the manual's commands. */
import { expect } from 'vitest';
import { type GuardedDirectory, makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { hasProgram } from '../../support/programs.ts';
import { until } from '../../support/until.ts';
import { type Machines, startMachines } from './machines.ts';
import { commandsIn } from './manual.ts';
import { packCli } from './packages.ts';

export const orderers = ['orderer1', 'orderer2', 'orderer3'];
export const administrator = 'administrator';

/** Longer than the limit of a script, so that a script that hangs fails with its output. */
export const STEP_TIMEOUT_MS = 600_000;
const WAIT_MS = 120_000;

/** A reader stays in one shell, but the tests run each script in a new one. */
const [variables] = commandsIn('deploy.md#configure-the-cli');

/**
 * Checks the output of a procedure that ends with `doctor` on these machines and the administrator's.
 * The host's nats-server may be older than the manual requires, which causes the only allowed warning.
 */
export function expectCleanDoctor(output: string, names: readonly string[]): void {
  const [, ...reports] = output.split('✓ node Node.js');
  expect(reports, output).toHaveLength(names.length + 1);
  const findings = reports.flatMap((report) => report.match(/^[!✗] .*/gm) ?? []);
  const oldServer = /^! nats \S+ Version [\d.]+ can keep sending requests to a lost server/;
  expect(findings.filter((line) => !oldServer.test(line))).toEqual([]);
}

export class Deployment {
  readonly machines: Machines;
  readonly #directory: GuardedDirectory;

  private constructor(machines: Machines, directory: GuardedDirectory) {
    this.machines = machines;
    this.#directory = directory;
  }

  /** Boots these machines and the administrator's, without installing anything. */
  static async boot(names: readonly string[]): Promise<Deployment> {
    const directory = makeGuardedDirectory('cairn-machines-');
    const tarball = await packCli(directory.path);
    const machines = await startMachines([...names, administrator], directory.path, [tarball]);
    return new Deployment(machines, directory);
  }

  async close(): Promise<void> {
    await this.machines.close();
    await this.#directory.remove();
  }

  /** Runs commands that must succeed, and returns their output. */
  async run(machine: string, commands: string | undefined): Promise<string> {
    const { exitCode, output } = await this.machines.run(machine, `set -e\n${commands}`);
    const logs = exitCode === 0 ? [] : await Promise.all(orderers.map((it) => this.#logsOf(it)));
    expect(exitCode, [commands, output, ...logs].join('\n')).toBe(0);
    return output;
  }

  async #logsOf(name: string): Promise<string> {
    const tail = "journalctl -n 30 -u 'cairn@*' -u nats-server";
    return `── ${name}\n${(await this.machines.run(name, tail)).output}`;
  }

  administer(commands: string | undefined): Promise<string> {
    return this.run(administrator, `${variables}${commands}`);
  }

  /** Runs the steps in one new shell. `set -e` alone would miss a failure before `&&`. */
  follow(steps: readonly string[], { isCliConfigured = true } = {}): Promise<string> {
    const script = steps.map((step) => `${step}[ $? = 0 ]\n`).join('');
    return isCliConfigured ? this.administer(script) : this.run(administrator, script);
  }

  async install(machine: string): Promise<void> {
    const [software, units] = commandsIn('deploy.md#install-the-software');
    await this.run(machine, 'cp /run/package/cairn-cli-*.tgz cairn-cli-VERSION.tgz');
    await this.run(machine, machine === administrator ? software : `${software}${units}`);
  }

  /** Follows the manual up to a running cluster with channels and monitoring. */
  async deploy(): Promise<void> {
    for (const machine of [...orderers, administrator]) await this.install(machine);
    await this.follow([
      ...commandsIn('deploy.md#generate-keys-and-certificates'),
      ...commandsIn('deploy.md#set-the-addresses'),
      `names="${orderers.join(' ')}"\n`,
      ...commandsIn('deploy.md#start-the-services'),
      ...commandsIn('deploy.md#create-the-channels'),
    ]);
    await this.startPrometheus(commandsIn('deploy.md#start-prometheus').join(''));
  }

  /** Prometheus keeps scraping in the background. Without it, only its files are created. */
  async startPrometheus(commands: string): Promise<void> {
    const lines = commands.trimEnd().split('\n');
    const start = lines.pop();
    await this.administer(lines.join('\n'));
    if (hasProgram('Prometheus')) await this.administer(`(${start}) >prometheus.log 2>&1 &`);
  }

  async secureRestApi(): Promise<void> {
    const [addUser, enable] = commandsIn('deploy.md#on-machines');
    await this.administer(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 \
      -nodes -days 365 -subj /CN=ledger -addext subjectAltName=DNS:ledger.example.com \
      -keyout key -out /mnt/chain
      cat /mnt/chain key > https.pem`);
    const copy = commandsIn('deploy.md#copy-the-certificate-and-the-tokens');
    await this.follow([addUser!, ...copy, enable!]);
  }

  /** Checks that the orderer serves HTTPS to other machines, and requires a token. */
  async expectSecured(name: string): Promise<void> {
    const submit = `curl -s -o /dev/null -w '%{http_code} ' --cacert /mnt/chain --data hello \
      --connect-to ::${name}:8080 https://ledger.example.com/v1/channels/mychannel/transactions`;
    const token = '-H "Authorization: Bearer $(cat cluster/keys/shop.token)"';
    expect(await this.administer(`${submit}\n${submit} ${token}`)).toBe('401 200 ');
  }

  async untilAtFullStrength(channels: readonly string[]): Promise<void> {
    const isComplete = async () => {
      const { exitCode, output } = await this.machines.run(
        administrator,
        `${variables}cairn status`,
      );
      const complete = output.match(/3 of 3 voters up, 2 needed$/gm);
      return exitCode === 0 && complete?.length === channels.length;
    };
    await until('all members vote and have all blocks', isComplete, WAIT_MS);
  }

  async untilScraped(names: readonly string[]): Promise<void> {
    const request = 'curl -s "http://127.0.0.1:9090/api/v1/query?query=up"';
    const isScraped = async () => {
      const { output } = await this.machines.run(administrator, request);
      return names.every((name) =>
        new RegExp(`"instance":"${name}"[^}]*},"value":\\[[^\\]]*"1"\\]`).test(output),
      );
    };
    await until('all orderers are scraped', isScraped, WAIT_MS);
  }
}
