/** Archives of old blocks: whether they can be read, whether there are two, and who has the blocks on disk. */
import type { ChannelStatus } from '@cairn/client';
import { HttpArchive, type OrdererConfig } from '@cairn/orderer/settings';
import { type Cause, type Trouble, trouble } from '@cairn/platform';
import { certificateOfWebServer } from '@cairn/transport';
import { type Finding, finding } from './finding.ts';
import { judgeExpiry } from './nats.ts';

export interface OrdererArchives {
  readonly orderer: string;
  /** Whether its configuration lets old blocks leave its disk. */
  readonly mayCut: boolean;
  /** Whether its configuration names an archive. */
  readonly canRead: boolean;
  /** Names that archives give themselves; several addresses can lead to one. */
  readonly places: ReadonlySet<string>;
  readonly findings: readonly Finding[];
}

/** A younger channel has no complete file yet, or an archiver that has only begun. */
const BLOCKS_WITHOUT_ARCHIVE_MAX = 1_000;

const START = 'Start its web server, or correct "archive" in the configuration.';

const remedies: Partial<Record<Cause, string>> = {
  notTrusted:
    'If a company signs its own certificates: name the file of its authority in NODE_EXTRA_CA_CERTS, in the environment of each orderer.',
  redirected: 'Write the address to which it leads into "archive".',
  notAllowed:
    'Let the orderers read the files: see who owns them and the user of the web server, or the rules of the bucket.',
  noRanges:
    'See whether the address leads to the files of the archive. If it does, serve them with nginx or "cairn archive --serve", for example.',
  missing: 'See whether the address leads to the directory to which "cairn archive" writes.',
  failed: 'Read the log of the web server.',
};

export async function lookAtArchives({
  name,
  archive,
  keep,
}: Pick<OrdererConfig, 'name' | 'archive' | 'keep'>): Promise<OrdererArchives> {
  const reader = new HttpArchive();
  const endings = Promise.all(archive.map(endingOf));
  const named = await Promise.all(archive.map((address) => placeAt(reader, address)));
  const faults = archive.flatMap((address, at) => {
    const why = named[at]!;
    if (typeof why === 'string') return [];
    const text = `The archive ${address} cannot be read: ${why.text}. So ${name} shows no old blocks from there, and none leaves its disk.`;
    return finding('archive', name, 'warning', text, remedies[why.cause] ?? START);
  });
  const places = new Set(named.filter((place) => typeof place === 'string'));
  const canRead = archive.length > 0;
  const findings = [...faults, ...(await endings).flat()];
  return { orderer: name, mayCut: keep !== undefined, canRead, places, findings };
}

/** Whether the certificate of an archive ends soon: then nobody could read old blocks there any more. */
async function endingOf(subject: string): Promise<Finding[]> {
  const certificate = await certificateOfWebServer(subject);
  if (certificate === null) return [];
  const what = `The certificate "${certificate.name}" of the archive ${subject}`;
  const remedy = 'Renew it on the web server.';
  const found = judgeExpiry({ ...certificate, subject, what, remedy }, Date.now());
  return found.filter(({ state }) => state !== 'ok');
}

/**
 * What `cairn status` adds to what the orderers say of their old blocks: those that let them leave tell themselves why an
 * archive cannot be read, and those without an archive that they need one.
 */
export async function unsaidOfArchives(
  configs: readonly Parameters<typeof lookAtArchives>[0][],
  channels: readonly Parameters<typeof judgeOldBlocks>[0][],
): Promise<Finding[]> {
  const archives = await Promise.all(configs.map(lookAtArchives));
  const known = archives.filter(({ canRead }) => canRead);
  return [
    ...known.flatMap(({ mayCut, findings }) =>
      findings.filter(({ check }) => !mayCut || check === 'expiry'),
    ),
    ...channels.flatMap((channel) => judgeOldBlocks(channel, known)),
  ];
}

/** Reads a part of the name of the archive as an orderer reads blocks, so that it meets the same. */
function placeAt(reader: HttpArchive, address: string): Promise<string | Trouble> {
  return new Promise((resolve) =>
    reader.read({ address, path: 'place', from: 1, to: 64, question: null }, (answer) => {
      if ('cause' in answer) return resolve(answer);
      const place = Buffer.from(answer).toString().trim();
      resolve(place === '' ? trouble('damaged') : place);
    }),
  );
}

/** What the configurations and the disks say together. */
export function judgeOldBlocks(
  {
    channel,
    members,
    height,
    archivedHeight,
  }: Pick<ChannelStatus, 'channel' | 'members' | 'height' | 'archivedHeight'>,
  archives: readonly OrdererArchives[],
): Finding[] {
  const incomplete = archives.flatMap(({ orderer, mayCut, canRead }) => {
    const kept = members.find(({ name }) => name === orderer)?.kept;
    if (mayCut || kept === undefined) return [];
    const text = canRead
      ? `${orderer} is to keep all blocks, but began with data that lacks those before ${kept}.`
      : `${orderer} lacks the blocks before ${kept}, and its configuration names no archive where it can read them.`;
    const remedy = canRead
      ? 'If it should keep all, and all other members are up, empty its data directory and start it: it receives them from the others.'
      : 'Add "archive" to its configuration, as the others have it, and restart it.';
    return finding('archive', `${orderer}, ${channel}`, 'warning', text, remedy);
  });
  const places = new Set(archives.flatMap((each) => [...each.places]));
  if (places.size > 0 && archivedHeight === 0 && height > BLOCKS_WITHOUT_ARCHIVE_MAX) {
    const text = `An archive has nothing of ${channel}, so its blocks stay on the disks.`;
    const remedy = `Copy this channel, too: "cairn archive -c ${channel} --to DIRECTORY"`;
    return [...incomplete, finding('archive', channel, 'warning', text, remedy)];
  }
  const oldest = Math.min(...members.map(({ kept = 0 }) => kept));
  if (members.length === 0 || oldest === 0 || places.size !== 1) return incomplete;
  const text = `One archive alone has the blocks before ${oldest}: no member has them on disk.`;
  const remedy =
    'Write a second archive elsewhere and add its address, or let one member keep all.';
  return [...incomplete, finding('archive', channel, 'warning', text, remedy)];
}
