/**
 * Lists the flags that release 0.7 ignored without harm. Scripts may pass them, so they are still
 * accepted. These lists are frozen: any other unused or repeated option is an error.
 */

const splitWords = (text: string): readonly string[] => text.split(/\s+/);

/** The options that say how to reach NATS. A wrapper script passes them to every command. */
const CONNECTION_OPTIONS = splitWords(`server creds nkey context user inboxPrefix prefix timeoutMs
  tlsCaFile tlsCertFile tlsKeyFile tlsHandshakeFirst`);

/** A mode that does not prompt, reject, wait or sign already does what these options request. */
const PERMISSIVE_OPTIONS = splitWords('yes force detach signWith');

/** The keys are commands or their modes. */
const IGNORED_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  'admin list': ['dryRun'],
  archive: ['hosts'],
  'channel config': ['dryRun'],
  'channel config diff': ['dryRun'],
  'channel info': ['dryRun'],
  'channel info --policy': ['dryRun'],
  'channel info --state': ['dryRun'],
  'channel list': ['dryRun', 'channel'],
  fabric: splitWords(`mspId mspDir tlsDir clientCa host port adminPort adminCa operationsPort hosts
    blocksDir author logLevel`),
  postgres: ['operationsHost', 'hosts'],
  status: ['schema'],
  verify: ['schema'],
  witness: ['tokenFile'],
  'writer list': ['dryRun'],
};

/** Returns whether a mode of a command accepts an option that it does not use. */
export const isIgnoredSinceRelease = (command: string, mode: string, key: string): boolean =>
  [
    // `cairn orderer` has always rejected the others: a running orderer takes them from its file.
    command === 'orderer' ? ['prefix', 'timeoutMs'] : CONNECTION_OPTIONS,
    PERMISSIVE_OPTIONS,
    IGNORED_OPTIONS[command],
    IGNORED_OPTIONS[`${command} ${mode}`],
  ].some((keys) => keys?.includes(key));

/**
 * Settings for which the last value wins, so that users can override a wrapper script. None of them
 * is a list, a condition, a filter or an input, whose first value would be lost.
 */
export const OVERRIDABLE_SETTINGS: readonly string[] = [
  ...CONNECTION_OPTIONS,
  ...splitWords(`dir channel config author schema logLevel out
    orderers replicas channelsDir natsDownloadUrl natsDownloadSha256
    host port natsPort httpPort adminPort operationsHost operationsPort idleTimeoutMs intervalMs
    usersFile tokenFile name data to serve mspId mspDir tlsDir blocksDir fromCa fromName
    transactions seconds size clients concurrency lines`),
];
