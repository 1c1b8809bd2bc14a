/**
 * Exceptions to the rules in the tidy test. Each one needs a reason, and an exception for a missing
 * file fails the test.
 */

export type Exceptions = Readonly<Record<string, string>>;

/** Package sources that may use `as unknown as`. */
export const doubleCasts: Exceptions = {
  'packages/cluster/src/directory/orderer-file.ts':
    "yaml's parsed document is a document; its types say so differently",
  'packages/ledger/src/config/config.ts':
    'an interface has no index signature, though its fields are all JSON',
  'packages/orderer/src/metrics/metrics.ts':
    'the registry takes anything with name and get; its types ask for more',
  'packages/store/src/lmdb/lmdb-file.ts':
    'what the opened database says of itself is not in its types',
};

/** Sources that take a whole `ChannelRecord` or `OrdererRecord`, and what they pass it to. */
export const recordHolders: Exceptions = {
  'packages/orderer/src/certify/certification.ts': 'the components that sign checkpoints',
  'packages/orderer/src/channel/channel.ts': "the channel's components",
  'packages/orderer/src/hosting/channel-registry.ts': '`HostedChannel`',
  'packages/orderer/src/hosting/hosted-channel.ts': "the channel's host",
  'packages/orderer/src/orderer.ts': "the orderer's components",
  'packages/orderer/src/peers/peers.ts': 'the components that send and receive frames',
  'packages/orderer/src/repair/channel-repair.ts': 'repair passes and the index rebuild',
  'packages/orderer/src/submissions/submissions.ts': 'the components that admit transactions',
};

/** Sources with a switch over an open set of values, and what those values are. */
export const openSwitches: Exceptions = {
  'packages/console/src/model/channel-watch.ts': 'the names of server-sent events',
  'packages/integrations/fabric/src/configuration/principals.ts': 'a number that Fabric defines',
};

/** Sources that read files or standard input directly, and what they read. */
export const otherReaders: Exceptions = {
  'packages/integrations/archiver/src/archive-id.ts': 'a name that Cairn wrote',
  'packages/cli/src/commands/local-cluster/guard.ts': 'a pipe from the command that started it',
  'packages/cli/src/commands/local-cluster/logs.ts': 'a log, which may be cut off anywhere',
  'packages/cli/src/commands/transactions/submit.ts': 'a payload: its bytes are data',
  'packages/cli/src/framework/confirm.ts': 'an answer that is typed at a terminal',
  'packages/cluster/src/lifecycle/old-keys.ts': 'seeds that Cairn wrote',
  'packages/toolkit/src/files.ts': 'bytes for others, and files that Cairn writes',
  'packages/cluster/src/directory/processes.ts': 'what the kernel says of processes',
  'packages/cluster/src/lifecycle/start.ts': 'the log of a process',
  'packages/integrations/importer/src/line-input.ts': 'bytes that `textParts` decodes',
  'packages/cli/src/given-file.ts': 'bytes that `decodeText` decodes',
  'packages/cluster/src/directory/move-directory.ts': 'the binary files of a backup',
  'packages/integrations/fabric/src/adapter/block-store.ts': 'a block count that the store wrote',
  'packages/integrations/fabric/src/adapter/adapter.ts': 'the id of a channel that it wrote',
  'packages/daemon/src/run-orderer.ts': 'block 0, which is binary',
  'packages/platform/src/version.ts': 'the manifest of the package',
  'packages/http/src/file-budget.ts': 'the limits of this process, from the kernel',
  'packages/store/src/lmdb/address-space.ts': 'what the kernel says of this process',
  'packages/store/src/compat/downgrade.ts': 'its own temporary files',
  'packages/store/src/compat/first-release-lock.ts': 'the process id that the first release wrote',
  'packages/transport/src/nats/expiry.ts': 'PEM files, as the NATS library reads them',
  'packages/transport/src/nats/tls.ts': 'PEM files, which the NATS library reads itself',
  'packages/platform/src/text.ts': 'the one way to read text',
};

/** Entry points that no import leads to, and how each one is started. */
export const startedByName: Exceptions = {
  'deploy/health.js': 'the health check of the image',
  'deploy/local/build.js': 'npm run build',
  'packages/cli/bundle.js': 'npm run build',
  'deploy/local/go-back.js': 'run by people: docs/operations/upgrade.md',
  'deploy/local/check.js': 'npm run check',
  'deploy/local/run.js': 'npm run, for scripts in TypeScript',
  'deploy/release/prepare.js': 'npm, while it installs this repository into another project',
  'deploy/local/start.js': 'npm start',
  'deploy/local/watch.js': 'npm run watch',
  'deploy/local/compile.js': 'the build script of each package',
  'deploy/release/pack.js': 'npm run pack',
  'deploy/release/release.js': 'npm run release',
  'test/run.js': 'npm test',
  'test/chaos/transfer-client.ts': 'started by test/chaos/transfers.ts',
  'test/chaos/update-client.ts': 'started by test/chaos/transfers.ts',
  'test/runner/setup.ts': 'named in vitest.config.ts',
  'test/runner/stuck.js': 'named on the command line of vitest',
  'test/releases/record-api.ts': 'npm run release',
  'test/releases/write-data.js': 'writes what a release stores, for test/releases',
  'test/releases/propose-config.js': 'loaded by write-data.js into orderers of the first release',
  'test/vitest.config.ts': 'named on the command line of vitest',
  'test/docs/generate.ts': 'npm run docs',
  'test/tidy/review.ts': 'npm run review',
  'test/vectors/make-vectors.ts': 'writes the golden vectors',
  'grafana/src/index.ts': 'the entry of @cairn/grafana, which tests import',
  'grafana/preview/src/dashboard.ts': 'loaded by grafana/src/preview.ts, once it is built',
  'grafana/preview/page/main.ts': "the previewer's page, served by grafana/src/preview.ts",
  'grafana/src/pictures.ts': 'npm run pictures',
  'grafana/src/watch/main.ts': 'npm run watch',
  'test/watch/replay/replay.ts': 'npm run watch -- --replay',
  'grafana/src/write.ts': 'npm run dashboards',
  'packages/cli/src/write-schemas.ts': 'writes channels/channel.schema.json',
  'packages/store/test/children/folder-user.ts': 'bundled and started by support/children.ts',
  'packages/store/test/children/foreign-reader.ts': 'bundled and started by support/children.ts',
  'packages/store/test/children/logged-writer.ts': 'bundled and started by support/children.ts',
  'packages/store/test/children/reader.ts': 'bundled and started by support/children.ts',
  'packages/store/test/children/writer.ts': 'bundled and started by support/children.ts',
};

/** Environment variables that are not settings, but must be documented. */
export const otherVariables: Exceptions = {
  CAIRN_SEED: 'a seed of the random messages (docs/internals/testing.md)',
};

/** Names in the documentation that look like Cairn identifiers, but belong to other software. */
export const foreignNames: Exceptions = {
  'ConsensusType.State': "a field of Fabric's channel configuration",
  defaultMode: 'a field of Kubernetes',
  fsGroup: 'a field of Kubernetes',
  readyState: 'a field of EventSource',
  structuredClone: 'a function of JavaScript',
  timoutMs: 'an example of a misspelled option (packages/client/README.md)',
  idempotencyKey: 'an example of a misspelled option (packages/client/README.md)',
  orderId: 'an example of an unknown option (packages/client/README.md)',
  ListenAddress: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  LocalMSPDir: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  Location: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  WALDir: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  SnapDir: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  Provider: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  MaxMessageCount: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  PreferredMaxBytes: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
  AbsoluteMaxBytes: 'a setting of Fabric (docs/guides/migrate-from-fabric.md)',
};

/** Files that search a message for words, because the error has no field with the same fact. */
export const messageReaders: Exceptions = {
  'packages/transport/src/protocol/batch-frame.ts': 'removes its own prefix, and decides nothing',
  'packages/cli/src/framework/command.ts': "zod's issues",
  'packages/cli/src/commands/users-and-integrations/fabric.ts':
    'the parse error of a leader from an older release',
  'packages/cli/src/doctor/nats.ts': 'an expiry, which OpenSSL or the NATS server may report',
  'packages/client/src/verify/verify-proof.ts': 'the SyntaxError of parseEditedJson',
  'packages/integrations/postgres/src/database.ts': 'errors of `pg` that have no code',
  'packages/platform/src/compat/edited-json.ts': 'the SyntaxError of JSON.parse',
  'packages/toolkit/src/settings/issues.ts': "zod's issues",
};

/** Names that keep "ask", "answer", "question" or "refuse", because users can see them. */
export const retiredWords: Exceptions = {
  Refusal: 'an export of the client',
  refusal: 'a field of `CairnError`, and the `Cairn-Refusal` header',
  askOrderer: 'an export of the client',
  InfoAnswer: 'an export of the client',
  ChannelAnswers: 'an export of the client',
  answers: 'a field of `ChannelAnswers`',
  answersMax: 'an option of `fromSeveral`',
  isBadAnswer: 'an option of `fromSeveral`',
  refused: 'a field of JSON output and of logs',
  unasked: 'a field of JSON output, and a cause of network failures',
  question: 'a method of `node:readline`',
  NO_ANSWER: 'an error code',
  MAJORITY_ANSWERS: 'an error code',
  cairn_postgres_refused_rows: 'a metric',
  cairn_submit_refused_total: 'a metric',
};
