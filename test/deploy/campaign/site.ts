/**
 * An installed cluster, and a model of what its operator expects. Each command runs through `run`,
 * which checks that the command has taken down at most one orderer, and has cost no quorum.
 */
import { until } from '../../support/until.ts';
import { administrator, Deployment, PACKAGE } from '../support/deployment.ts';
import type { Ended } from '../support/machines.ts';
import { HOSTS, type Host, STRANGER } from './plan.ts';
import type { CredentialKind, ProbeCalls } from './probe.ts';

/** The cluster directory that is in use, and a second administrator's copy of it. */
export const DIRECTORY = 'cluster';
export const COPY = 'laptop';

const PROBE_SOCKET = '/tmp/probe.sock';
const PROBE_START_MS = 120_000;

export interface Credential {
  readonly kind: CredentialKind;
  readonly name: string;
  readonly secret: string;
}

/** Throws if there are any problems. */
export function requireNone(property: string, problems: readonly string[]): void {
  if (problems.length > 0) throw new Error([property, ...problems].join('\n- '));
}

/** Writes a self-signed certificate to NAME.crt, its key to NAME.key, and both to NAME.pem. */
export const issueCertificate = (name: string): string =>
  `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -subj /CN=ledger \
    -addext subjectAltName=DNS:ledger.example.com -keyout ${name}.key -out ${name}.crt 2>/dev/null
  cat ${name}.crt ${name}.key >${name}.pem`;

export class Site {
  readonly deployment: Deployment;
  /** The credentials that must be accepted, oldest first, and those that must be refused. */
  readonly valid: Credential[] = [];
  readonly revoked: Credential[] = [];
  /** The NATS certificates that must no longer be in use, as fingerprints. */
  readonly replacedCertificates: string[] = [];
  readonly channels = ['mychannel'];
  /** The packages that have been deployed. The machines must run the last one. */
  readonly packages: string[] = [];
  /** The commands of the current step. */
  history: (Ended & { readonly command: string })[] = [];
  longestWaitMs = 0;

  private constructor(deployment: Deployment) {
    this.deployment = deployment;
  }

  static async install(): Promise<Site> {
    const site = new Site(await Deployment.boot([...HOSTS, STRANGER]));
    try {
      await site.#install();
    } catch (error) {
      await site.deployment.close();
      throw error;
    }
    return site;
  }

  async #install(): Promise<void> {
    const machines = HOSTS.join(',').replace('ledger2', 'ubuntu@ledger2');
    await this.administer(`mkdir build; tar -C build -xzf ${PACKAGE}
      ${issueCertificate('first')}
      cairn init --dir ${DIRECTORY} --machines ${machines} --https-cert-file first.pem`);
    for (const kind of ['login', 'token'] as const) {
      for (const name of [`first-${kind}`, `second-${kind}`, `third-${kind}`])
        this.valid.push(await this.addUser(kind, name, DIRECTORY));
    }
    this.packages.push(await this.buildPackage('first'));
    await this.administer(`cairn deploy --dir ${DIRECTORY} --package ${this.packages[0]}
      cp -a ${DIRECTORY} writer
      CAIRN_DIR=writer node /run/checkout/test/dist/deploy/campaign/probe.js ${PROBE_SOCKET} >probe.log 2>&1 &`);
    const isListening = async () =>
      (await this.deployment.attempt(`[ -e ${PROBE_SOCKET} ]`)).exitCode === 0;
    await until('the probe listens', isListening, PROBE_START_MS);
  }

  /** Runs commands on the administrator's machine that must succeed, and that change no other machine. */
  administer(commands: string): Promise<string> {
    return this.deployment.administer(commands);
  }

  async addUser(kind: CredentialKind, name: string, directory: string): Promise<Credential> {
    const [flag, extension] = kind === 'login' ? ['', 'nk'] : ['--http', 'token'];
    const secret =
      await this.administer(`cairn user add ${name} ${flag} --dir ${directory} >log 2>&1 ||
      { cat log; exit 1; }
      cat ${directory}/keys/${name}.${extension}`);
    return { kind, name, secret: secret.trim() };
  }

  /** Returns the file name of a new package, which its file BUILD repeats. */
  async buildPackage(name: string): Promise<string> {
    const file = `${name}.tgz`;
    await this.administer(`echo ${file} >build/package/BUILD; tar -C build -czf ${file} package`);
    return file;
  }

  async probe<Name extends keyof ProbeCalls>(name: Name, input: Parameters<ProbeCalls[Name]>[0]) {
    const output = await this.administer(
      `curl -sS --unix-socket ${PROBE_SOCKET} --data-binary '${JSON.stringify(input)}' http://probe/${name} ||
        { cat probe.log; exit 1; }`,
    );
    return JSON.parse(output) as Awaited<ReturnType<ProbeCalls[Name]>>;
  }

  /** Runs a command that may fail. `script` wraps the command, for example to interrupt it. */
  async run(command: string, script = command, machine = administrator): Promise<Ended> {
    const ended = await this.deployment.machines.run(machine, script);
    this.history.push({ command, ...ended });
    if (/^\s+at .*:\d+:\d+\)?$/m.test(ended.output)) throw new Error('The command has crashed.');
    await this.requireAvailability();
    return ended;
  }

  /** Every channel has the same three voters, so two orderers that are down are also a lost quorum. */
  async requireAvailability(): Promise<void> {
    const { outages, failedWrites, longestWaitMs } = await this.probe('observe', this.channels);
    this.longestWaitMs = Math.max(this.longestWaitMs, longestWaitMs);
    requireNone('At most one orderer may be down, and every channel must keep its quorum.', [
      ...outages.map((pair) => `The orderers on ${pair} were down at the same time.`),
      ...failedWrites.map((failure) => `The writer failed in ${failure}`),
    ]);
  }

  /** Returns after the failover, which is not the fault of the next command. */
  async powerOff(host: Host): Promise<void> {
    await this.requireAvailability();
    await this.deployment.machines.stop(host);
    await this.probe('markDown', host);
    // The first call may only see the end of a submission that was committed before the power cut.
    for (let call = 0; call < 2; call++) await this.probe('observe', this.channels);
    await this.requireAvailability();
  }
}
