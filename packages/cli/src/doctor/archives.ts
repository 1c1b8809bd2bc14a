/** Checks that archives are readable and redundant, and which orderers still have old blocks. */
import type { ChannelStatus } from '@cairn/client/administration';
import type { OrdererConfig } from '@cairn/daemon/config';
import { HttpArchive } from '@cairn/daemon/http-archive';
import { type Cause, type NetworkFailure, networkFailure } from '@cairn/platform';
import { certificateOfWebServer } from '@cairn/transport';
import { type Finding, finding } from './finding.ts';
import { checkExpiry } from './nats.ts';

export interface OrdererArchives {
  readonly orderer: string;
  /** True if the orderer is configured to prune old blocks. */
  readonly prunes: boolean;
  /** True if the orderer has an archive configured. */
  readonly canRead: boolean;
  /** The id that each readable URL reports. Aliases and mirrors of an archive report the same id. */
  readonly archiveIds: ReadonlyMap<string, string>;
  readonly findings: readonly Finding[];
}

/**
 * A missing archive is not reported below this channel height, because the blocks may not fill an
 * archive file yet, or the archiver may have just started.
 */
const BLOCKS_WITHOUT_ARCHIVE_MAX = 1_000;

const START_SERVER_ADVICE = 'Start its web server, or fix "archive" in the configuration.';

const remedies: Partial<Record<Cause, string>> = {
  notTrusted:
    'If you use a private CA, set NODE_EXTRA_CA_CERTS to its certificate file in the environment of each orderer.',
  redirected: 'Set "archive" to the URL that it redirects to.',
  notAllowed:
    'Give the orderers read access: check the file ownership and the web server user, or the bucket policy.',
  hostRejected:
    'Add the host name to --hosts of "cairn archive --serve", or to the configuration of your web server.',
  noRanges:
    'Check that the URL points to the archive files. If it does, use a server that supports range requests, such as nginx or "cairn archive --serve".',
  missing: 'Check that the URL points to the directory that "cairn archive" writes to.',
  failed: 'Check the log of the web server.',
};

type ArchiveSettings = Pick<OrdererConfig, 'name' | 'archive' | 'keep'>;
type ChannelBlocks = Pick<ChannelStatus, 'channel' | 'members' | 'height' | 'archivedHeight'>;

export async function probeArchives(settings: ArchiveSettings): Promise<OrdererArchives> {
  const { name, archive, keep } = settings;
  const reader = new HttpArchive();
  const expiries = Promise.all(archive.map(checkCertificateExpiry));
  const named = await Promise.all(archive.map((address) => readArchiveId(reader, address)));
  const faults = archive.flatMap((address, at) => {
    const why = named[at]!;
    if (typeof why === 'string') return [];
    const text = `The archive ${address} cannot be read: ${why.text}. ${name} cannot serve old blocks from it and will not prune any.`;
    return finding('archive', name, 'warning', text, remedies[why.cause] ?? START_SERVER_ADVICE);
  });
  const archiveIds = new Map(
    named.flatMap((id, at) => (typeof id === 'string' ? [[archive[at]!, id] as const] : [])),
  );
  const canRead = archive.length > 0;
  const findings = [...faults, ...(await expiries).flat()];
  return { orderer: name, prunes: keep !== undefined, canRead, archiveIds, findings };
}

/** Warns if the archive's certificate expires soon, which would make its old blocks unreadable. */
async function checkCertificateExpiry(subject: string): Promise<Finding[]> {
  const certificate = await certificateOfWebServer(subject);
  if (certificate === null) return [];
  const what = `The certificate "${certificate.name}" of the archive ${subject}`;
  const remedy = 'Renew it on the web server.';
  const found = checkExpiry({ ...certificate, subject, what, remedy }, Date.now());
  return found.filter(({ state }) => state !== 'ok');
}

/**
 * Returns the archive findings that `cairn status` adds to the orderers' own reports. Two cases are
 * left out because the orderers report them: an orderer that prunes cannot read its archive, or an
 * orderer needs an archive and has none.
 */
export async function unreportedArchiveFindings(
  configs: readonly ArchiveSettings[],
  channels: readonly ChannelBlocks[],
): Promise<Finding[]> {
  const archives = await Promise.all(configs.map(probeArchives));
  const known = archives.filter(({ canRead }) => canRead);
  return [
    ...known.flatMap(({ prunes, findings }) =>
      findings.filter(({ check }) => !prunes || check === 'expiry'),
    ),
    ...channels.flatMap((channel) => checkOldBlocks(channel, known)),
  ];
}

/**
 * Reads the archive's id. Uses a range request, as orderers do, so that this check encounters the
 * same errors as an orderer.
 */
function readArchiveId(reader: HttpArchive, address: string): Promise<string | NetworkFailure> {
  return new Promise((resolve) =>
    reader.read({ address, path: 'place', from: 1, to: 64, nonce: null }, (reply) => {
      if ('cause' in reply) return resolve(reply);
      const archiveId = Buffer.from(reply).toString().trim();
      resolve(archiveId === '' ? networkFailure('damaged') : archiveId);
    }),
  );
}

/** Checks the orderers' configurations against the blocks that they have on disk. */
export function checkOldBlocks(
  { channel, members, height, archivedHeight }: ChannelBlocks,
  archives: readonly OrdererArchives[],
): Finding[] {
  const incomplete = archives.flatMap(({ orderer, prunes, canRead }) => {
    const kept = members.find(({ name }) => name === orderer)?.kept;
    if (prunes || kept === undefined) return [];
    const text = canRead
      ? `${orderer} is configured to keep all blocks, but started from data that lacks the blocks before ${kept}.`
      : `${orderer} lacks the blocks before ${kept} and has no archive configured to read them from.`;
    const remedy = canRead
      ? 'To restore all blocks, follow "Start with an empty data directory" in docs/operations/recover.md. Never do that to the only voter of a channel.'
      : 'Add the same "archive" setting that the other orderers use, and restart it.';
    return finding('archive', `${orderer}, ${channel}`, 'warning', text, remedy);
  });
  const ids = new Map(archives.flatMap((each) => [...each.archiveIds]));
  if (ids.size > 0 && archivedHeight === 0 && height > BLOCKS_WITHOUT_ARCHIVE_MAX) {
    const text = `An archive has no blocks of ${channel}, so they cannot be pruned.`;
    const remedy = `Archive this channel too: "cairn archive -c ${channel} --to DIRECTORY"`;
    return [...incomplete, finding('archive', channel, 'warning', text, remedy)];
  }
  const sources = members.filter(({ fence }) => fence?.forkedAt == null);
  const oldest = Math.min(...sources.map(({ kept = 0 }) => kept));
  if (sources.length === 0 || oldest === 0 || new Set(ids.values()).size !== 1) return incomplete;
  const second =
    'create a second archive in another location and add its URL, or have one member keep all blocks.';
  const text =
    ids.size === 1
      ? `The blocks before ${oldest} exist in only one archive that is configured and readable, and no member has them on disk.`
      : `No member has the blocks before ${oldest} on disk, and ${[...ids.keys()].join(' and ')} may be one archive, because they have the same id in their "place" file.`;
  const mirror =
    'If one is a mirror, exclude "place" from mirroring and run "uuidgen > place" in the mirror.';
  const remedy = ids.size === 1 ? `For redundancy, ${second}` : `${mirror} Otherwise, ${second}`;
  return [...incomplete, finding('archive', channel, 'warning', text, remedy)];
}
