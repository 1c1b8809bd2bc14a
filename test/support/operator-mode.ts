/**
 * A real nats-server in operator mode, with JWTs from NATS's own library. Users are issued by the
 * manual's script, with a stand-in for `nsc` that accepts only the flags of nsc's `add user` and
 * `generate creds` that the script needs.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import {
  createAccount,
  createOperator,
  createUser,
  encodeAccount,
  encodeOperator,
  encodeUser,
  fmtCreds,
} from '@nats-io/jwt';
import { checkout } from '../docs/checkout.ts';
import { startNatsServer, type TestNatsServer } from './nats-server.ts';

const text = { type: 'string' } as const;
const nscFlags = {
  account: text,
  name: text,
  'allow-pub': text,
  'allow-sub': text,
  'allow-pub-response': text,
  'output-file': text,
};

/** Runs the manual's script in `directory`, and returns the arguments of its calls of `nsc`. */
function runScript(directory: string) {
  const page = readFileSync(join(checkout, 'docs/reference/nats.md'), 'utf8');
  const [, script] = /```sh\n([^`]*\bnsc [^`]*)```/.exec(page)!;
  const standIn = `nsc() { printf '%s\\t' "$@"; echo; }`;
  const output = execFileSync('sh', ['-ec', `${standIn}\n${script}`], { cwd: directory });
  return `${output}`
    .trimEnd()
    .split('\n')
    .map((line) =>
      parseArgs({ args: line.trimEnd().split('\t'), options: nscFlags, allowPositionals: true }),
    );
}

export class OperatorModeNats {
  readonly #operator = createOperator();
  readonly #account = createAccount();
  readonly #users = new Map<string, { readonly key: string; readonly creds: Uint8Array }>();
  #server: TestNatsServer | null = null;

  get server(): TestNatsServer {
    return this.#server!;
  }

  /** Starts the server, or restarts it on the same port, and refuses the `revoked` users. */
  async start(revoked: readonly string[] = []): Promise<void> {
    const [operator, account] = [this.#operator, this.#account];
    const limits = { conn: -1, subs: -1, data: -1, payload: -1, wildcards: true };
    const nowSeconds = Math.ceil(Date.now() / 1000);
    const revocations = Object.fromEntries(
      revoked.map((name) => [this.#users.get(name)!.key, nowSeconds]),
    );
    const jwt = await encodeAccount(
      'ledger',
      account,
      { limits, revocations },
      { signer: operator },
    );
    const configuration = `operator: ${await encodeOperator('corp', operator)}
resolver: MEMORY
resolver_preload: { ${account.getPublicKey()}: ${jwt} }
ping_interval: "1s"
ping_max: 2
`;
    const port = this.#server?.port;
    await this.stop();
    this.#server = await startNatsServer({ configuration, ...(port !== undefined && { port }) });
  }

  async stop(): Promise<void> {
    await this.#server?.stop();
  }

  /** Writes `keys/NAME.creds` for each user of the cluster directory `directory`/cluster. */
  async issueUsers(directory: string): Promise<void> {
    for (const { positionals, values } of runScript(directory)) {
      const [command, name] = [positionals.join(' '), values.name!];
      if (command === 'generate creds') {
        const path = join(directory, values['output-file']!);
        writeFileSync(path, this.#users.get(name)!.creds, { mode: 0o600 });
      } else if (command !== 'add user') throw new Error(`Unexpected command: nsc ${command}`);
      else if (!this.#users.has(name)) {
        const max = Number(values['allow-pub-response']);
        const user = createUser();
        const jwt = await encodeUser(name, user, this.#account, {
          pub: { allow: values['allow-pub']!.split(',') },
          sub: { allow: values['allow-sub']!.split(',') },
          ...(max !== 0 && { resp: { max, ttl: 0 } }),
        });
        this.#users.set(name, { key: user.getPublicKey(), creds: fmtCreds(jwt, user) });
      }
    }
  }
}
