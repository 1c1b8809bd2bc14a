/** A deployment on simulated machines, which the administrator manages with the packed CLI. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { type GuardedDirectory, makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { until } from '../../support/until.ts';
import { type Ended, type Machines, startMachines } from './machines.ts';
import { packCli, packReleasedCli } from './packages.ts';

export const administrator = 'administrator';

/** Longer than the limit of a script, so that a script that hangs fails with its output. */
export const STEP_TIMEOUT_MS = 900_000;
const WAIT_MS = 120_000;

/** The name that the manual gives the package. */
export const PACKAGE = 'cairn-cli-VERSION.tgz';

export function expectCleanDoctor(output: string): void {
  const findings = output.match(/^[!✗] [a-z-]+ [^:]+: .*/gm) ?? [];
  expect(findings).toEqual([]);
  expect(output).toMatch(/No problems found|\b0 problems/);
}

export class Deployment {
  readonly machines: Machines;
  readonly #names: readonly string[];
  readonly #directory: GuardedDirectory;

  private constructor(machines: Machines, names: readonly string[], directory: GuardedDirectory) {
    this.machines = machines;
    this.#names = names;
    this.#directory = directory;
  }

  /** Boots these empty machines, and the administrator's with the CLI. A release's package is in /run/package. */
  static async boot(
    names: readonly string[],
    released?: { readonly versions: readonly string[]; readonly skip: TestContext['skip'] },
  ): Promise<Deployment> {
    const directory = makeGuardedDirectory('cairn-machines-');
    const { path } = directory;
    const tarballs = [await packCli(path)];
    copyFileSync(tarballs[0]!, join(path, PACKAGE));
    for (const version of released?.versions ?? []) {
      tarballs.push(await packReleasedCli(version, path, released!.skip));
    }
    const machines = await startMachines([...names, administrator], path, tarballs);
    const deployment = new Deployment(machines, names, directory);
    await deployment.installCli();
    return deployment;
  }

  async installCli(): Promise<void> {
    await this.run(
      administrator,
      `mkdir -p /mnt/offline; cp /run/package/${PACKAGE} .
      npm install --global --prefix /usr/local ./${PACKAGE}`,
    );
  }

  async close(): Promise<void> {
    await this.machines.close();
    await this.#directory.remove();
  }

  /** Runs commands that must succeed, and returns their output. */
  async run(machine: string, commands: string | undefined, timeoutS?: number): Promise<string> {
    const { exitCode, output } = await this.machines.run(machine, `set -e\n${commands}`, timeoutS);
    const logs = exitCode === 0 ? [] : await Promise.all(this.#names.map((it) => this.#logsOf(it)));
    expect(exitCode, [commands, output, ...logs].join('\n')).toBe(0);
    return output;
  }

  async #logsOf(name: string): Promise<string> {
    const tail = "journalctl -n 10 -o cat -u 'cairn@*' -u nats-server";
    return `── ${name}\n${(await this.machines.run(name, tail)).output}`;
  }

  administer(commands: string | undefined, timeoutS?: number): Promise<string> {
    return this.run(administrator, `export CAIRN_DIR=cluster\n${commands}`, timeoutS);
  }

  /** Runs the administrator's commands, which may fail. */
  attempt(commands: string): Promise<Ended> {
    return this.machines.run(administrator, `export CAIRN_DIR=cluster\n${commands}`);
  }

  /** Runs an application on the administrator's machine, and returns its result. */
  async runProgram<Result>(
    body: string,
    { setup = '', timeoutS = STEP_TIMEOUT_MS / 1_000 } = {},
  ): Promise<Result> {
    const script = `${setup}
node --input-type=module - <<'END'
import { connect } from '/run/checkout/packages/client/dist/index.js';
import { verifyProof } from '/run/checkout/packages/client/dist/verification.js';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
const client = await connect();
const result = await (async () => { ${body} })();
await client.close();
console.log(JSON.stringify(result));
END`;
    return JSON.parse(await this.administer(script, timeoutS));
  }

  /** Writes the REST API's certificate and key to https.pem, and the certificate to /mnt/chain. */
  async createHttpsCertificate(): Promise<void> {
    await this.administer(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 \
      -nodes -days 365 -subj /CN=ledger -addext subjectAltName=DNS:ledger.example.com \
      -keyout key -out /mnt/chain
      cat /mnt/chain key > https.pem`);
  }

  /** Checks that the machine serves HTTPS to other machines, and requires a token. */
  async expectSecured(host: string): Promise<void> {
    const submit = `curl -s -o /dev/null -w '%{http_code} ' --cacert /mnt/chain --data-binary hello \
      --connect-to ::${host}:8080 https://ledger.example.com/v1/channels/mychannel/transactions`;
    const token = '-H "Authorization: Bearer $(cat cluster/keys/shop.token)"';
    expect(await this.administer(`${submit}\n${submit} ${token}`)).toBe('401 200 ');
  }

  /** `voters` has the number of voters of each channel, in the order of their names. */
  async untilAtFullStrength(...voters: number[]): Promise<void> {
    const isComplete = async () => {
      const { exitCode, output } = await this.attempt('cairn status');
      const complete = [...output.matchAll(/(\d) of \1 voters up/g)].map(([, count]) => count);
      return exitCode === 0 && `${complete}` === `${voters}`;
    };
    await until('all members vote and have all blocks', isComplete, WAIT_MS);
  }

  /** Returns the result of a query to the Prometheus on the administrator's machine. */
  async query(expression: string): Promise<{ metric: Record<string, string> }[]> {
    const request = `curl -s http://127.0.0.1:9090/api/v1/query --data-urlencode 'query=${expression}'`;
    const { output } = await this.attempt(request);
    return output.startsWith('{') ? JSON.parse(output).data.result : [];
  }

  async untilScraped(orderers: readonly string[]): Promise<void> {
    const isScraped = async () =>
      `${(await this.query('up == 1')).map(({ metric }) => metric.instance).sort()}` ===
      `${orderers}`;
    await until('all orderers are scraped', isScraped, WAIT_MS);
  }

  /** Returns a value that changes whenever one of the machines' services restarts. */
  async processIds(hosts: readonly string[], unit = 'cairn@*'): Promise<string[]> {
    const show = `systemctl show --value -p MainPID '${unit}'`;
    return await Promise.all(hosts.map(async (host) => (await this.run(host, show)).trim()));
  }

  async seedOn(host: string): Promise<string> {
    return (await this.run(host, 'cat /etc/cairn/keys/*.signing.nk')).trim();
  }
}
