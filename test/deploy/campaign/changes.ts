/** Turns an operator's action into edits of a cluster directory, and deploys them. */
import type { Ended } from '../support/machines.ts';
import { readAdvice } from './advice.ts';
import { readNatsCertificates, requireDeployed } from './oracle.ts';
import { type Action, type Host, ordererOf } from './plan.ts';
import type { CredentialKind } from './probe.ts';
import { type Credential, DIRECTORY, issueCertificate, type Site } from './site.ts';

export interface Change {
  /** Edits a cluster directory. The operator may repeat this in another copy. */
  readonly edit?: (directory: string) => Promise<unknown>;
  readonly flags?: string;
  /** Updates the site's model, once a deployment claims to have applied the change. */
  readonly expect?: () => unknown;
}

export const deployCommand = (directory: string, ...changes: readonly Change[]): string =>
  [`cairn deploy --dir ${directory}`, ...changes.flatMap(({ flags }) => flags ?? [])].join(' ');

/** Checks the claim of a deployment that has exited with 0. */
export function requireApplied(site: Site, directory: string, ...changes: readonly Change[]) {
  for (const change of changes) change.expect?.();
  return requireDeployed(site, directory);
}

/** Makes and deploys a change without any mistake. */
export async function applyChange(site: Site, change: Change): Promise<void> {
  await change.edit?.(DIRECTORY);
  const { exitCode } = await site.run(deployCommand(DIRECTORY, change));
  if (exitCode !== 0) throw new Error('A deployment without a mistake must succeed.');
  await requireApplied(site, DIRECTORY, change);
}

/** The advice of one failure may reveal a second problem, but must not go in circles. */
const ADVICE_ROUNDS_MAX = 3;
const USAGE_EXIT_CODE = 2;

/**
 * Follows the advice of a command whose mistake has been removed, and repeats the deployment.
 * `acceptedFlag` overrides a safeguard, and is added only if a repeated deployment offers it.
 */
export async function followAdvice(
  site: Site,
  failure: Ended,
  changes: readonly Change[],
  acceptedFlag?: string,
): Promise<void> {
  let command = deployCommand(DIRECTORY, ...changes);
  let advice = readAdvice(failure.output);
  for (let round = 0; round < ADVICE_ROUNDS_MAX; round++) {
    for (const each of advice.commands) {
      // A bare "ssh HOST" would wait for input.
      const script = `export CAIRN_DIR=${DIRECTORY}; ${each.command} </dev/null`;
      const { exitCode } = await site.run(each.command, script, each.machine ?? undefined);
      if (exitCode === USAGE_EXIT_CODE) throw new Error('The advised command is not accepted.');
    }
    const { exitCode, output } = await site.run(command);
    if (exitCode === 0) return await requireApplied(site, DIRECTORY, ...changes);
    advice = readAdvice(output);
    const flag = advice.flags.find((it) => it === acceptedFlag && !command.includes(it));
    if (flag !== undefined) command += ` ${flag}`;
    else if (advice.commands.length === 0 && !advice.asksToRepeat) break;
  }
  throw new Error('Removing the mistake and following the advice must lead to exit code 0.');
}

function addUser(site: Site, kind: CredentialKind, id: string): Change {
  let credential: Credential;
  return {
    edit: async (directory) => {
      credential = await site.addUser(kind, `${kind}-${id}`, directory);
    },
    expect: () => site.valid.push(credential),
  };
}

/** Takes the user out of the model immediately, so that a rival change chooses another one. */
async function revokeUser(site: Site, kind: CredentialKind, id: string): Promise<Change> {
  // One user remains as the oracle's control.
  if (site.valid.filter((each) => each.kind === kind).length < 2)
    await applyChange(site, addUser(site, kind, `${id}-extra`));
  const at = site.valid.findIndex((each) => each.kind === kind);
  const credential = site.valid.splice(at, 1)[0]!;
  return {
    edit: (directory) => site.administer(`cairn user remove ${credential.name} --dir ${directory}`),
    expect: () => site.revoked.push(credential),
  };
}

const deployPackage = (site: Site, file: string): Change => ({
  flags: `--package ${file}`,
  expect: () => site.packages.push(file),
});

let settingValue = 2_000;

/** `id` makes the names of new users, channels and files unique. */
export async function prepareChange(
  site: Site,
  action: Action,
  id: string,
  host: Host,
): Promise<Change> {
  const editWith = (script: (directory: string) => string): Change => ({
    edit: (directory) => site.administer(script(directory)),
  });
  switch (action) {
    case 'add a login':
      return addUser(site, 'login', id);
    case 'add a token':
      return addUser(site, 'token', id);
    case 'revoke a login':
      return await revokeUser(site, 'login', id);
    case 'revoke a token':
      return await revokeUser(site, 'token', id);
    case 'renew the HTTPS certificate':
      await site.administer(issueCertificate(id));
      return editWith((directory) => `cairn init --dir ${directory} --https-cert-file ${id}.pem`);
    case 'add a channel':
      return {
        ...editWith((directory) => `echo 'channel: ${id}' >${directory}/channels/${id}.yaml`),
        expect: () => site.channels.push(id),
      };
    case 'change a setting of one orderer':
      // Every other change of an orderer returns it to the default.
      return editWith(
        (directory) => `file=${directory}/${ordererOf(host)}.env
        if [ -e $file ]; then rm $file; else echo CAIRN_LOG_LEVEL=warn >$file; fi`,
      );
    case 'change a setting of all orderers': {
      const [name, value] = ['CAIRN_LIMITS_DELIVER_STREAMS_MAX', settingValue++];
      return editWith(
        (directory) =>
          `cd ${directory}; sed -i /^${name}=/d cairn.env; echo ${name}=${value} >>cairn.env`,
      );
    }
    case 'upgrade the package':
      return deployPackage(site, await site.buildPackage(id));
    case 'roll back the package':
      if (site.packages.length < 2)
        await applyChange(site, deployPackage(site, await site.buildPackage(id)));
      return deployPackage(site, site.packages.at(-2)!);
    case 'renew the NATS certificates': {
      const present = await readNatsCertificates(site);
      const expect = () => site.replacedCertificates.push(...present);
      return { flags: '--renew-certificates', expect };
    }
  }
}
