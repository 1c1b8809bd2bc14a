/** Checks what only an organization has: route certificates, partners, and shared channels. */
import { existsSync } from 'node:fs';
import { askOrderer, surveyChannel } from '@cairn/client/administration';
import {
  type AsAdministrator,
  administratorName,
  adviseOnAuthority,
  adviseOnCertificate,
  type ChannelState,
  type ClusterDirectory,
  type Connection,
  describePendingChannel,
  findStrayWriters,
  knownChannels,
  knownOrganizations,
  knownWriters,
  type Organization,
  operatorsOf,
  organizationOf,
  ownerOf,
  readChannelState,
  readOrganizationFiles,
  readOwnAuthority,
  usesRouteCertificate,
} from '@cairn/cluster';
import { describeFailure, nullOnCairnError } from '@cairn/toolkit';
import { certificateFileExpiresMs, certificatesExpireMs, type InfoReply } from '@cairn/transport';
import { type Finding, finding } from './finding.ts';
import { checkExpiry } from './nats.ts';

/**
 * Checks the route certificate, the organizations' CAs and the operator keys on disk. NATS checks a
 * certificate only when it opens a route, so a bad one would go unnoticed until the next restart.
 */
export function examineOrganizationFiles(clusterDir: ClusterDirectory): Finding[] {
  const files = readOrganizationFiles(clusterDir);
  const [own] = knownOrganizations(clusterDir, files);
  if (own === undefined) return [];
  const { natsCertificate: path } = clusterDir;
  const certificate = {
    subject: own.name,
    what: `The route certificate ${path}`,
    expiresMs: usesRouteCertificate(clusterDir) ? certificateFileExpiresMs(path) : Infinity,
    remedy: adviseOnCertificate(clusterDir),
  };
  const authorities = files.map(({ name, ca }) => ({
    subject: name,
    what: `The CA of ${name}`,
    expiresMs: certificatesExpireMs(ca),
    remedy:
      name === own.name
        ? adviseOnAuthority(clusterDir)
        : `Ask ${name} to replace its CA, and to send you its new file.`,
  }));
  const expiries = [certificate, ...authorities].flatMap((credential) =>
    checkExpiry(credential, Date.now(), 'no route can be opened'),
  );
  const keys = checkOperators(clusterDir, own);
  try {
    const route = files.find(({ name }) => name === own.name)?.routes[0];
    if (route !== undefined) readOwnAuthority(clusterDir, route);
    return [...expiries, ...keys];
  } catch (error) {
    const { message } = describeFailure(error);
    const remedy = 'See "Renew a certificate" in docs/guides/organizations.md.';
    return [...expiries, finding('routes', own.name, 'warning', message, remedy), ...keys];
  }
}

function checkOperators(clusterDir: ClusterDirectory, own: Organization): Finding[] {
  // The orderers may already obey the new key, and the old key may have been stolen.
  if (existsSync(clusterDir.nextSigningSeed(administratorName))) {
    const text = 'The replacement of the administrator key has not finished.';
    const remedy = 'If it was interrupted, repeat "cairn organization replace-key".';
    return [finding('keys', own.name, 'problem', text, remedy)];
  }
  const text = 'Its "operators" setting does not list your administrator key.';
  const remedy = `Set it to [${own.administrator}], and restart the orderer.`;
  return Object.keys(own.orderers)
    .filter((name) => !operatorsOf(clusterDir, name).includes(own.administrator))
    .map((name) => finding('keys', name, 'problem', text, remedy));
}

/**
 * Needs the administrator's login, because clients may not query which channels orderers have
 * joined.
 */
export async function examinePartners(
  { clusterDir }: Connection,
  asAdministrator: AsAdministrator,
): Promise<Finding[]> {
  if (organizationOf(clusterDir) === null) return [];
  const findings = await asAdministrator(queryPartners)
    .catch(nullOnCairnError('NOT_ALLOWED'))
    .catch(nullOnCairnError('NOT_AUTHENTICATED'));
  return findings ?? [];
}

/** An orderer that is silent, or has no copy of the channel, is no evidence of a removal. */
async function wasRemoved(
  state: ChannelState,
  own: readonly string[],
  connection: Connection,
): Promise<boolean> {
  if (state.kind === 'confirmed' && state.config.members.some(({ name }) => own.includes(name)))
    return false;
  const { answers } = await surveyChannel(connection, state.channel, own);
  const infos = answers.filter(({ orderer }) => own.includes(orderer)).map(({ info }) => info);
  const silent = own.filter((name) => answers.every(({ orderer }) => orderer !== name));
  const hasLeft = ({ formerMember, members }: InfoReply) =>
    formerMember === true && !members.some(({ name }) => silent.includes(name));
  return infos.length > 0 && infos.every(hasLeft);
}

async function queryPartners(connection: Connection): Promise<Finding[]> {
  const organizations = knownOrganizations(connection.clusterDir);
  const writers = knownWriters(connection.clusterDir);
  const partners = organizations.slice(1).map(async ({ name, orderers }) => {
    // An orderer replies about any channel name, whether or not it has that channel.
    const requests = Object.keys(orderers).map((orderer) => askOrderer(orderer, name, connection));
    if ((await Promise.all(requests)).some((reply) => reply !== null)) {
      return [finding('routes', name, 'ok', 'Its orderers are reachable.')];
    }
    const remedy = `Ask ${name} whether its servers are running, and whether it has added your current file. The log of your NATS server shows failed routes ("cairn logs nats-server" after "cairn up").`;
    return [finding('routes', name, 'warning', `No orderer of ${name} is reachable.`, remedy)];
  });
  const channels = knownChannels(connection.clusterDir).map(async (channel) => {
    const pending = await describePendingChannel(channel, connection);
    if (pending !== null) {
      const remedy = `Once all have joined, repeat "cairn channel join" if it does not start. To withdraw, run "cairn channel withdraw -c ${channel}".`;
      return [finding('channel', channel, 'warning', pending, remedy)];
    }
    const state = await readChannelState(channel, connection, { waitMs: 0 });
    if (await wasRemoved(state, Object.keys(organizations[0]!.orderers), connection)) {
      const text = `Your orderers were removed from ${channel}. They keep its earlier blocks, but receive no new ones.`;
      const remedy = `To return, ask its administrators to add them again. To stop serving the blocks, run "cairn channel withdraw -c ${channel}".`;
      return [finding('channel', channel, 'warning', text, remedy)];
    }
    if (state.kind !== 'confirmed') {
      const text = `No leader of ${channel} responded, so its administrators and writers were not checked.`;
      const remedy = `If the other members have left permanently, "cairn channel withdraw -c ${channel}" stops serving it and keeps its blocks.`;
      return [finding('channel', channel, 'warning', text, remedy)];
    }
    const keys = state.config.policies.admins?.keys ?? [];
    const administrators = keys
      .filter((key) => ownerOf(organizations, key) === null)
      .map((key) => {
        const text = `${key} is an administrator of ${channel}, but no organization file lists it.`;
        const remedy = `Add its owner's current file, or replace the key with "cairn admin add ORGANIZATION --replaces ${key}".`;
        return finding('keys', channel, 'warning', text, remedy);
      });
    const strays = findStrayWriters(state.config, organizations, writers).map(
      ({ problem, remedy }) => finding('keys', channel, 'warning', problem, remedy),
    );
    return [...administrators, ...strays];
  });
  return (await Promise.all([...partners, ...channels])).flat();
}
