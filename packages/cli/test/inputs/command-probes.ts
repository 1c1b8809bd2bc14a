/**
 * The evidence that each option of each CLI mode has an effect. `command-modes.test.ts` fails if an
 * option has none, and `effects.long.test.ts` runs the probes against a real cluster.
 *
 * `{name}` stands for a file or an address that the test prepares. `{missing}` is a file that does
 * not exist, `{busy}` a port that is in use, and `{closed}` a port on which nothing listens.
 */

import { recordingTerminal } from '@cairn/test/support/session';
import { parseCommandLine } from '../../src/framework/command-line.ts';
import { labelOf, modesUsing, selectorsOf } from '../../src/framework/modes.ts';
import { connectionOptionNames } from '../../src/framework/options.ts';
import { type Command, commands, type Option } from '../../src/index.ts';

export type Evidence =
  /** The output contains this value if the option has it, and does not in the baseline. */
  | string
  /** The output matches either in the baseline, or with this value and `words`, but not both. */
  | readonly [value: string | boolean, effect: RegExp, words?: string]
  /** The baseline has this option, and its expected output shows the effect. */
  | { readonly inBaseline: true }
  /** The effect needs processes or failures that this other test has. */
  | { readonly testedIn: string }
  /** The option is passed on together with this other option, and is probed in another mode. */
  | { readonly via: string }
  /** Explains why there is no probe. Do not add such an entry for a new option. */
  | { readonly unprobed: string };

const inBaseline = { inBaseline: true } as const;
const testedIn = (path: string) => ({ testedIn: `${path}.test.ts` });
/** The test terminal records raw output, such as CSV, in hex. */
const raw = (text: string) => new RegExp(Buffer.from(text).toString('hex'));
const C = '-c mychannel';
const ADAPTER = '--msp-dir {msp} --tls-dir {tls} --blocks-dir {scratch}/blocks --port 0';
const WITNESS = '--genesis {genesis} --data {scratch}/witness --port 0';
const PORTS = '--nats-port {busy} --http-port 0 --operations-port 0';

/**
 * For each mode, the rest of a command line and its expected output. No baseline changes the
 * channel's settings or stops an orderer. A command that keeps running is interrupted.
 */
export const baselines: Readonly<Record<string, readonly [words: string, output: RegExp]>> = {
  init: ['--dir {new} --orderers 1 --nats-port 0 --http-port 0 --operations-port 0', /1 orderer/],
  up: [`--dir {new} --orderers 1 ${PORTS}`, /in use/],
  tour: [`--dir {new} --orderers 1 ${PORTS}`, /in use/],
  down: ['--dir {new}', /Nothing was running/],
  'logs -': ['', /^/],
  logs: ['orderer1 --lines 2', /^\{.*\n\{.*$/],
  'submit --atomic': [`${C} --atomic {batch}`, /atomic-1 is transaction 0/],
  'submit --lines': [
    `${C} --lines {table} --records csv --dry-run`,
    /3 records would be submitted/,
  ],
  'submit --key': [`${C} --key seat --after 0 {"eventId":"a"}`, /seat@1 is transaction/],
  'submit <payload>': [`${C} first --id payment-1`, /payment-1 is .*already ordered/],
  'fetch --abandoned': [`${C} --abandoned {scratch}`, /has no abandoned blocks of mychannel/],
  'fetch --id': [`${C} --id payment-1`, /first/],
  'fetch <block>': [`${C} 1`, /payment-1/],
  'history --newest': [`${C} account --newest`, /^ +2 .*"b"\}$/],
  history: [`${C} account`, /^ +1 .*\n +2 .*$/],
  'follow --archive': ['--archive {archive} --genesis {genesis}', /1 tx .*first$/m],
  'follow --key-prefix': [`${C} --key-prefix acc --from 0 --count 1`, /^account@1 .*"a"\}$/m],
  'follow --transactions': [`${C} --transactions --from 0 --count 1`, /^payment-1 .*first$/m],
  'follow --csv': [`${C} --csv --until 2999-01-01`, raw(',"payment-1",')],
  follow: [`${C} --until 2999-01-01`, /payment-1|#?1\b/],
  prove: [`${C} payment-1`, /^c2sp.org\/tlog-proof/],
  'verify --channel': [C, /verified from the bytes, the same/],
  'verify --data': ['--data {data}', /verified from the bytes on disk/],
  'verify --receipt': ['--receipt {receipt}', /payment-1 is transaction/],
  'verify --proof': ['--proof {proof} --genesis {genesis}', /payment-1 is transaction/],
  'verify --evidence': ['--evidence {table} --genesis {genesis}', /evidence is not valid/],
  'verify --archive': ['--archive {archive} --genesis {genesis}', /verified from the files/],
  'verify --postgres': ['--postgres {database} --genesis {genesis}', /127.0.0.1/],
  'verify --genesis': ['--genesis {genesis}', /block 0 of mychannel/],
  'status --watch': ['--watch', /^\d{4}-.* NATS /],
  'status --postgres': ['--postgres {database}', /127.0.0.1/],
  status: ['', /mychannel +leader/],
  doctor: ['', /NATS/],
  'config print <orderer>': ['orderer1', /nats.servers/],
  'config print --config': ['--config {config}', /nats.servers/],
  'config print': ['', /inboxPrefix/],
  explain: ['NO_LEADER', /^NO_LEADER \(status 503/],
  bench: ['-c load --transactions 3 --size 1', /3 transactions in/],
  deploy: ['', /lists no machines/],
  'orderer add --machine': ['orderer9 --machine ledger9', /lists no machines/],
  'orderer replace': ['orderer1', /lists no machines/],
  'orderer add': ['Bad', /not a valid orderer name/],
  'orderer remove': ['orderer1', /member|serves/],
  'orderer rotate-key --all': ['--all orderer1', /was not started by/],
  'orderer rotate-key <name>': ['orderer1', /was not started by/],
  'orderer rotate-key --config': ['--config {missing}', /missing/],
  'orderer --config': ['--config {missing}', /missing/],
  'orderer start': ['nobody', /nobody/],
  'orderer stop': ['nobody', /nobody/],
  'orderer restart': ['nobody', /nobody/],
  'orderer kill': ['nobody', /nobody/],
  'orderer drain': ['orderer2', /orderer2 is drained/],
  'orderer undrain': ['orderer2', /orderer2 can lead again/],
  'orderer backup': ['orderer2', /orderer2 has written/],
  'orderer restore': ['{data} --to {restored}', /add --replace/],
  'orderer accept-log-loss': ['{scratch}/empty', /empty/],
  'orderer downgrade': ['{scratch}/empty', /empty/],
  'channel create': ['-f {definition}', /mychannel.*exists/],
  'channel join': ['-f {genesis}', /will store and serve mychannel/],
  'channel withdraw': [`${C} --dry-run`, /organization/],
  'channel list': ['', /mychannel +orderer1/],
  'channel info --state': [`${C} --state`, /"configBlock"/],
  'channel info --policy': [`${C} --policy`, /quorum/],
  'channel info': [C, /channel id/],
  'channel freeze': [`${C} --dry-run`, /would be accepted/],
  'channel unfreeze': ['-c frozen --dry-run', /would be accepted/],
  'channel remove': [`${C} --dry-run`, /would be removed/],
  'channel config set': [`batch.maxTransactions=7 ${C} --dry-run`, /would be accepted/],
  'channel config edit': [`${C} --dry-run`, /would be accepted/],
  'channel config diff': ['-f {change}', /frozen/],
  'channel config sign': ['-f {change}', /Signed as/],
  'channel config apply': ['-f {change} --dry-run', /would be accepted/],
  'channel config': [`show ${C}`, /maxTransactions/],
  'member add --all': [
    'orderer2 --all --dry-run',
    /frozen would be[\s\S]*mychannel would|mychannel would be[\s\S]*frozen would/,
  ],
  'member add': [`orderer2 ${C} --dry-run`, /would be orderer1, orderer2/],
  'member remove --all': ['orderer2 --all --dry-run', /pair would be orderer1\./],
  'member remove': ['orderer2 -c pair --dry-run', /would be orderer1\./],
  'member replace --all': ['orderer2 orderer1 --all --dry-run', /already a member of pair/],
  'member replace': [`orderer1 orderer2 ${C} --dry-run`, /would be orderer2\./],
  'member transfer-leader': [`orderer1 ${C}`, /orderer1 leads mychannel/],
  'member leave': ['orderer2 -c guarded --dry-run', /orderer2 would delete/],
  'admin add': [`client ${C} --dry-run`, /would need 1 of these 3/],
  'admin remove': ['app -c guarded --dry-run', /would need 1 of these 2/],
  'admin list': ['-c guarded', /needs 1 of these 3/],
  'writer add': [`client ${C} --dry-run`, /would accept only/],
  'writer remove': ['client -c guarded --dry-run', /would accept only/],
  'writer list': [C, /accepts transactions from any/],
  'recover --all': ['--all', /No channels need recovery/],
  'recover --channel': [C, /needs no recovery/],
  'organization export': ['--out {scratch}/own.yaml --dir {party}', /--route is missing/],
  'organization add': ['{missing} --dir {party}', /missing/],
  'organization list': ['--dir {party}', /acme \(yours\)/],
  'organization remove': ['nobody --dir {party}', /nobody/],
  'organization replace-key': ['--dir {party}', /--yes/],
  'user add --http': ['web --http --dir {users}', /token/],
  'user add': ['billing --dir {users}', /login/],
  'user rotate': ['nobody --dir {users}', /nobody/],
  'user remove': ['nobody --dir {users}', /nobody/],
  'user list': ['', /app +NATS/],
  'gateway --operations-port': ['--port 0 --operations-port {busy}', /in use/],
  gateway: ['--port {busy}', /in use/],
  'postgres --operations-port': [`{database} ${C} --operations-port {busy}`, /in use/],
  postgres: [`{database} ${C}`, /Cannot connect to the database/],
  'archive --channel --serve': [
    `${C} --to {archive} --serve 127.0.0.1:0`,
    /Serving[\s\S]*archiving new|archiving new[\s\S]*Serving/,
  ],
  'archive --channel': [`${C} --to {archive} --once`, /✓ mychannel: \d+ blocks in/],
  'archive --serve': ['--to {archive} --serve 127.0.0.1:0', /Serving/],
  'witness --registration': [
    '--genesis {genesis} --log-key {scratch}/log.nk --registration',
    /day +8640/,
  ],
  'witness --from': [`${WITNESS} --from {http}`, /mychannel: signed/],
  witness: [WITNESS, /mychannel: signed/],
  'fabric serve': [`${ADAPTER} --operations-port {busy}`, /in use/],
  'fabric copy': [`${ADAPTER} ${C} --from 127.0.0.1:{closed} --from-ca {missing}`, /missing/],
  'fabric upgrade': [C, /No Fabric adapter has joined mychannel/],
  cheat: ['', /cairn up/],
  version: ['', /^cairn \d/],
};

const administration = testedIn('test/cli/administration.long');
const imports = testedIn('packages/cli/test/outages/submit-input.long');
const ownTest = testedIn('packages/cli/test/inputs/effects.long');
const upAndDown = testedIn('test/cli/up-and-down.long');
const fabric = testedIn('packages/integrations/fabric/test/command.long');
const organizations = testedIn('packages/cli/test/commands/orderers-and-channels/organization');
const organizationsGuide = testedIn('test/docs/organizations.long');
const consent = testedIn('packages/cli/test/outages/organizations.long');
const authors = testedIn('packages/cli/test/outages/authors.long');
const machines = testedIn('test/deploy/machines.long');
const lostMachines = testedIn('test/deploy/lost-machines.long');
const withoutSsh = testedIn('packages/cli/test/commands/orderers-and-channels/deploy.long');
const FUTURE = '2998-01-01';
const savesChange = ['{scratch}/out.yaml', /Wrote the change/, '--no-dry-run'] as const;

/** The keys are an option's label, after the name of a command or mode if it applies only there. */
const evidence: Readonly<Record<string, Evidence>> = {
  '--json': [true, /^[{[]("|\{|\])/m],
  '--dir': '{scratch}/no-cluster',
  '--nkey': '{missing}',
  'config print --server': 'nats://127.0.0.1:{closed}',
  'config print --creds': '{missing}',
  'config print --context': 'no-such-context',
  'config print --user': 'stranger',
  'config print --inbox-prefix': '_REPLIES',
  'config print --prefix': 'elsewhere',
  'config print --timeout-ms': '4321',
  'status --tls-ca-file': '{missing}',
  'status --tls-cert-file': ['{missing}', /missing/, '--tls-key-file {key}'],
  'status --tls-key-file': ['{missing}', /missing/, '--tls-cert-file {certificate}'],
  'status --tls-handshake-first': [true, /mychannel +leader/],
  '--channel': 'nowhere',
  '--genesis': '{missing}',
  '--state': '{missing}',
  '--author': '{missing}',
  '--sign-with': '{missing}',
  '--config': '{scratch}/other.yaml',
  '--file': '{missing}',
  '--dry-run': inBaseline,
  '--out': savesChange,
  '--force': administration,
  '--detach': administration,
  '--yes': administration,
  '<orderer>': 'stranger',
  '<orderers>': 'stranger',
  '<name>': 'Stranger',
  '--orderers': ['2', /2 orderers/],
  '--nats-port': ['{closed}', /{closed}/, '--json'],
  '--http-port': ['21000', /21001/, '--json'],
  '--operations-port': ['22000', /22001/, '--json'],
  '--channels-dir': '{missing}',
  '--nats-download-url': { unprobed: 'It applies only on a machine without nats-server.' },
  '--nats-download-sha256': { unprobed: 'It applies only on a machine without nats-server.' },
  ...Object.fromEntries(
    ['up', 'tour'].flatMap((name) =>
      ['orderers', 'nats-port', 'http-port', 'operations-port', 'dir'].map((flag) => [
        `${name} --${flag}`,
        upAndDown,
      ]),
    ),
  ),
  'init --dir': '{scratch}/second',
  'init --prefix': ownTest,
  'init --organization': 'acme',
  'init --machines': withoutSsh,
  'init --https-cert-file': machines,
  ...Object.fromEntries(
    ['package', 'dry-run', 'restart', 'renew-certificates', 'allow-downtime'].map((flag) => [
      `deploy --${flag}`,
      machines,
    ]),
  ),
  ...Object.fromEntries(
    ['deploy', 'orderer add --machine', 'orderer replace'].flatMap((name) => [
      ...['--json', '--nkey', '--sign-with'].map((flag) => [`${name} ${flag}`, withoutSsh]),
      [`${name} --overwrite`, machines],
      [`${name} --backup`, lostMachines],
    ]),
  ),
  'orderer add --machine <name>': machines,
  'orderer add --machine --all': machines,
  'orderer add --machine --channels': lostMachines,
  'orderer add --machine --learner': lostMachines,
  'orderer replace <name>': lostMachines,
  'orderer replace --machine': lostMachines,
  'deploy --offline-dir': lostMachines,
  'orderer restore --offline-dir': lostMachines,
  'up --channels-dir': administration,
  'tour --channels-dir': { unprobed: 'It is passed on as in "cairn up".' },
  'tour --json': { unprobed: 'The tour prints only text.' },
  'down --dir': '{scratch}/no-cluster',
  'up --detach': upAndDown,
  'tour --exit': upAndDown,
  'logs --follow': [true, /^exit 130$/m],
  'logs --pretty': [true, /^\{/m],
  'logs --lines': ['1', /^\{.*\n\{/m],
  'logs - --pretty': [true, /^\{/m],
  'submit --key <payload>': ['{"eventId":"b"}', /already has version 1/],
  'submit --id': 'payment-2',
  'submit --after': ['7', /has no version 7/],
  'submit --records': ['json', /3 records would be submitted/],
  'submit --header-rows': ['1', /2 records would be submitted/],
  'submit --id-prefix': ['may', /"may-0+1"/, '--json'],
  'submit --id-column': 'no-such-column',
  'submit --newer-version': imports,
  'submit --similar': imports,
  'submit --unordered': ownTest,
  'fetch --abandoned --json': testedIn('test/cli/returning-members.long'),
  'fetch --out': '{scratch}/fetched',
  'fetch --orderer': 'stranger',
  'history <key>': 'other-account',
  'history --after': ['1', /"a"/],
  'history --before': ['2', /"b"/],
  'history --since': [FUTURE, /"b"/],
  'history --until': ['1d', /"b"/],
  'history --limit': ['1', /"b"/],
  'history --reverse': [true, /"b".*\n.*"a"/],
  'history --names': [true, /unsigned/],
  'follow --names': testedIn('packages/cli/test/outages/names.long'),
  'history --newest --reverse': { unprobed: 'It states what --newest does anyway.' },
  'follow --archive --transactions': [true, /^payment-1 .*first$/m],
  'follow --archive --key-prefix': ['acc', /first$/m],
  'follow --archive --complete': [true, /complete up to block/],
  'follow --archive --proof': ['{proof}', /contains payment-1/],
  'follow --csv': [true, raw('time,block,index')],
  'follow --date-column': [true, /requires --csv/],
  'follow --csv --date-column': [true, raw('payload,local_date')],
  'follow --csv --from': ['2', raw('payment-1')],
  'follow --csv --since': ['0s', raw('payment-1')],
  'follow --csv --until': ['1d', raw('payment-1')],
  'follow --csv --json': [true, /only one of/],
  'follow --key-prefix --until': ['1d', /account@1/],
  'follow --transactions --until': ['1d', /payment-1/],
  'follow --from': ['1', /config/],
  'follow --after': [`0:${'0'.repeat(64)}`, /different ledger/],
  'follow --since': [FUTURE, /config/],
  'follow --until': ['1d', /config/],
  'follow --kind': ['data', /config/],
  'follow --key-prefix --transactions': { unprobed: 'It states what --key-prefix does anyway.' },
  'follow --key-prefix --from': ['3', /account@2/],
  'follow --key-prefix --since': ['1d', /only one of/],
  'follow --key-prefix --after': [`0:${'0'.repeat(64)}`, /only one of/],
  'follow --key-prefix --count': ['2', /account@2/],
  'follow --transactions --from': ['2', /account@1/],
  'follow --transactions --since': ['1d', /only one of/],
  'follow --transactions --after': [`0:${'0'.repeat(64)}`, /only one of/],
  'follow --transactions --count': ['2', /account@1/],
  'follow --count': ['1', /incomplete/],
  'prove <id>': 'payment-404',
  'prove --out': '{scratch}/written.tlog-proof',
  'prove --witness': ['http://127.0.0.1:{closed}', /^c2sp/m, '--timeout-ms 200'],
  'verify --genesis': '{otherGenesis}',
  'verify --proof --genesis': ['{otherGenesis}', /^exit 5$/m],
  'verify --archive --genesis': ['{otherGenesis}', /^exit 0$/m],
  'verify --archive --complete': [true, /complete up to block/],
  'verify --archive --proof': ['{proof}', /contains payment-1/],
  'verify --evidence --genesis': '{missing}',
  'verify --postgres --genesis': '{missing}',
  'verify --signatures': ['2', /--signatures can be 1 at most/],
  'verify --organization': authors,
  'organization export --writers': authors,
  'organization export --retire': authors,
  'verify --policy': '{missing}',
  'verify --witnesses': ['no-such-witness', /^exit 0$/m],
  '--schema': 'Not A Schema',
  'explain <code>': 'NO_SUCH_CODE',
  'bench --transactions': ['2', /2 transactions in/],
  'bench --seconds': ['1', /in 1\.\d s|in [2-9]\.\d s/, '--transactions 10000000 --concurrency 1'],
  'bench --size': ['9', /9 bytes per/],
  'bench --clients': ['1', /1 connection with/],
  'bench --concurrency': ['7', /7 in-flight/],
  'orderer --prefix': ['elsewhere', /elsewhere|No orderer responded/, '--timeout-ms 200'],
  'orderer add --prefix': testedIn('packages/cluster/test/directory/prefix'),
  'orderer rotate-key --sign-with': testedIn('test/cli/keys.long'),
  'orderer --config --full-check': testedIn('test/cli/full-check.long'),
  'orderer start --full-check': testedIn('test/cli/full-check.long'),
  'orderer start --timeout-ms': { unprobed: 'It needs an orderer that never catches up.' },
  'orderer restart --timeout-ms': { unprobed: 'It needs an orderer that never catches up.' },
  'orderer stop --force': testedIn('packages/cli/test/commands/orderers-and-channels/stop.long'),
  'orderer restart --force': testedIn('packages/cli/test/commands/orderers-and-channels/stop.long'),
  'orderer backup <orderer>': ['orderer1', /orderer1 has written/],
  'orderer backup --to': '{scratch}/moved',
  'orderer backup --download': testedIn('test/cli/backup-download.long'),
  'orderer backup --sign-with': testedIn('test/cli/backup-download.long'),
  'orderer restore <backup>': '{missing}',
  'orderer restore <orderer>': ['orderer1', /either an orderer name or a data directory/],
  'orderer restore --to': '{scratch}/restored-again',
  'orderer restore --force': [true, /Restored the backup/],
  'orderer restore --replace': [true, /Restored the backup/],
  'orderer accept-log-loss <data>': '{missing}',
  'orderer downgrade --to': testedIn('test/releases/crashed-store.long'),
  'orderer downgrade <data>': '{missing}',
  'channel config <step>': inBaseline,
  'channel <numbers>': ['batch.maxTransactions=77', /77/],
  'channel --members': ['stranger', /stranger/, '-f {newDefinition}'],
  'channel info --state --json': { unprobed: 'The state is JSON in any case.' },
  'channel config sign --dir': ['{scratch}/no-cluster', /--sign-with is missing/],
  'channel config sign --nkey': ['{missing}', /differences cannot be shown|missing/],
  'channel --replicas': ['9', /--replicas requires 9/, '-f {newDefinition}'],
  'channel --skip-removed': testedIn('test/deploy/removed-channel.long'),
  'channel create --out': ['{scratch}/another.genesis', /Wrote/, '-f {newDefinition}'],
  'channel withdraw --channel': consent,
  'channel withdraw --dry-run': consent,
  'channel withdraw --yes': consent,
  'orderer remove --yes': consent,
  'channel join --yes': [true, /orderer1 joined mychannel/],
  'channel join --json': [true, /"state":"active"/, '--yes'],
  'organization --route': organizations,
  'admin --replaces': ['app', /is not an administrator of mychannel/],
  'organization --fingerprint': organizations,
  'organization --out': organizations,
  'organization --yes': organizations,
  'organization add <target>': '{scratch}/other.yaml',
  'organization remove <target>': 'stranger',
  'organization remove --nkey': organizationsGuide,
  'member <by>': 'stranger',
  'member --learner': [true, /"learner"|must be a voter/, '--json'],
  'member remove --all <orderers>': ['stranger', /No channels need/],
  'member replace --all <orderers>': ['stranger', /No channels need/],
  'member replace --all --sign-with': { unprobed: 'The same code runs without --all.' },
  'member transfer-leader <orderers>': ['stranger', /not a voter/],
  'member replace --all --learner': { unprobed: 'The same code runs without --all.' },
  'member leave --sign-with': testedIn('test/cli/keys.long'),
  '<keys>': 'stranger',
  '<writers>': 'stranger',
  'admin --required': ['2', /1 of 2 required signatures/],
  'recover --all --json': [true, /No channels need recovery/],
  'recover <orderer>': testedIn('test/cli/keys.long'),
  'recover --sign-with': testedIn('test/cli/keys.long'),
  'recover --out': testedIn('test/cli/recovery-file.long'),
  'channel config apply --yes': testedIn('test/cli/recovery-file.long'),
  'user --read-only': [true, /may +read/, '--dir {new}'],
  'user --channels': ['only-this', /only-this/, '--dir {new}'],
  'user --read-channels': ['audit', /only read audit/, '--channels payments --dir {new}'],
  'user add --http --expires': ['90d', /token expires at/, '--dir {new}'],
  'user rotate --expires': testedIn('packages/gateway/test/access/tokens.long'),
  'user rotate --overlap': testedIn('packages/gateway/test/access/tokens.long'),
  'user add --dir': '{scratch}/other-users',
  'user list --dir': ['{scratch}/empty', /No users/],
  'user --prefix': ['elsewhere', /elsewhere/, '--dir {cluster}'],
  'user --yes': { unprobed: 'The prompt appears only on a terminal.' },
  'gateway --host': 'localhost',
  'gateway --port': inBaseline,
  'gateway --operations-port --host': ['localhost', /on localhost/, '--port {busy}'],
  'gateway --operations-port --port': ['{busy}', /"--port"/],
  'gateway --controls': [true, /requires a loopback/, '--host 0.0.0.0'],
  'gateway --hosts': ownTest,
  'gateway --idle-timeout-ms': ownTest,
  'gateway --users-file': ownTest,
  'gateway --log-level': ownTest,
  'gateway --https-cert-file': testedIn('test/cli/https.long'),
  'gateway --https-key-file': testedIn('test/cli/https.long'),
  'gateway --access-log': testedIn('test/cli/https.long'),
  'gateway --access-log-reads': testedIn('test/cli/https.long'),
  'gateway --operations-host': 'localhost',
  'postgres <database>': ['{database}?sslmode=never', /sslmode=never/],
  'postgres --channel': testedIn('packages/integrations/postgres/test/tables.long'),
  'postgres --operations-host': 'localhost',
  'postgres --hosts': { unprobed: 'It needs a running database.' },
  'archive --to': '{scratch}/second-archive',
  'archive --serve --json': { unprobed: 'It prints nothing on standard output.' },
  'archive --once': inBaseline,
  'archive --check': testedIn('test/cli/archive-command.long'),
  'archive --hosts': ownTest,
  'witness --token-file': '{missing}',
  'witness --data': '{table}',
  'witness --name': ['auditor', /^auditor\+/m, '--data {scratch}/named-witness'],
  'witness --checkpoint': '{missing}',
  'witness --log-key': testedIn('packages/integrations/witness/test/outside-witnesses.long'),
  'witness --policy': testedIn('packages/integrations/witness/test/outside-witnesses.long'),
  'witness --registration --interval-ms': ['60000', /day +1440/],
  'witness --host': 'localhost',
  'witness --port': '{busy}',
  'witness --interval-ms': { testedIn: 'packages/integrations/witness/test/support.ts' },
  'witness --from --timeout-ms': { testedIn: 'packages/integrations/witness/test/support.ts' },
  'fabric --msp-dir': '{scratch}/no-msp',
  'fabric --tls-dir': '{scratch}/no-tls',
  'fabric --author': '{scratch}/no-author',
  'fabric --nkey': '{scratch}/no-seed',
  'fabric --blocks-dir': '{table}',
  'fabric --client-ca': '{missing}',
  'fabric --admin-ca': '{missing}',
  'fabric --join': '{missing}',
  'fabric --host': 'localhost',
  'fabric serve --port': ['{busy}', /Cannot listen/, '--operations-port 0'],
  'fabric --operations-port': inBaseline,
  'fabric --admin-port': testedIn('test/deploy/health.long'),
  'fabric --from-ca': inBaseline,
  'fabric copy --from': fabric,
  'fabric copy --channel': fabric,
  'fabric copy --port': { unprobed: 'It only names the default of --blocks-dir.' },
  'fabric --yes': fabric,
  'fabric --from-name': { unprobed: 'It needs a Fabric network.' },
  'fabric --msp-id': { unprobed: 'It needs a Fabric network.' },
  'fabric --hosts': { unprobed: 'It needs a Fabric network.' },
  'fabric --log-level': { unprobed: 'It needs a Fabric network.' },
  'fabric --sign-with': { unprobed: 'It needs a Fabric network.' },
  'fabric --out': { unprobed: 'It needs a Fabric network.' },
};

export interface Mode {
  readonly command: Command;
  readonly mode: string;
  /** The command and its mode, such as `channel config set`. */
  readonly name: string;
  readonly used: readonly Option[];
}

/** `cairn guard` is left out, because only `cairn up` runs it. */
export const modes: readonly Mode[] = commands
  .filter(({ name }) => name !== 'guard')
  .flatMap((command) =>
    Object.keys(command.modes).map((mode) => ({
      command,
      mode,
      name: `${command.name} ${mode}`.trim(),
      used: command.options.filter(({ key }) => modesUsing(command, key).includes(mode)),
    })),
  );

/** The modes that need no cluster directory. Wrapper scripts pass --dir to every command. */
const OFFLINE = [
  ...['data', 'proof', 'evidence', 'archive', 'postgres', 'genesis'].map(
    (flag) => `verify --${flag}`,
  ),
  ...['config print', 'orderer rotate-key', 'orderer'].map((name) => `${name} --config`),
  ...[
    'fetch --abandoned',
    'follow --archive',
    'logs -',
    'orderer restore',
    'orderer accept-log-loss',
    'orderer downgrade',
    'archive --serve',
  ],
  ...['witness --from', 'witness --registration'],
];

/**
 * Returns the evidence for an option that a mode uses. The options that select the mode are in its
 * baseline. One function reads all connection options, so each of them is probed once, and `--nkey`
 * shows that a mode calls that function.
 */
export function evidenceOf(
  { command, mode, name, used }: Mode,
  option: Option,
): Evidence | undefined {
  const label = labelOf(option);
  const own = evidence[`${name} ${label}`];
  if (own !== undefined) return own;
  if (selectorsOf(command, mode).some(({ key }) => key === option.key)) return inBaseline;
  const isShared = connectionOptionNames.some((key) => key === option.key) && option.key !== 'nkey';
  if (isShared && used.some(({ key }) => key === 'nkey')) {
    return (evidence[`config print ${label}`] ?? evidence[`status ${label}`]) && { via: '--nkey' };
  }
  if (option.key === 'dir' && OFFLINE.includes(name)) {
    return { unprobed: 'It appears only in the commands that messages suggest.' };
  }
  const firstWord = `${command.name} ${mode.split(' ')[0]}`;
  return (
    evidence[`${firstWord} ${label}`] ?? evidence[`${command.name} ${label}`] ?? evidence[label]
  );
}

/** Returns the words that give a command these values. */
export function wordsOf(
  { name, options }: Command,
  values: Readonly<Record<string, unknown>>,
): string[] {
  const given = options.filter(({ key }) => values[key] !== undefined);
  const wordOf = ({ positional, flag, key }: Option) =>
    positional ? String(values[key]) : `--${flag}=${values[key]}`;
  return [...name.split(' '), ...given.map(wordOf)];
}

/** Returns the command line of a mode's baseline. */
export function baselineOf({ command, mode, name }: Mode): string[] {
  const actions = mode.split(' ').filter((word) => /^(-|[a-z][a-z-]*)$/.test(word));
  const words = [command.name, ...actions, baselines[name]?.[0]].join(' ').split(' ');
  return words.filter((word) => word !== '');
}

export function parse(words: readonly string[], environment: Record<string, string> = {}) {
  const { terminal } = recordingTerminal(environment);
  const parsed = parseCommandLine(
    { commands, topics: {}, version: '0', terminal, names: () => [] },
    words,
  );
  if (parsed.kind !== 'run') throw new Error(`${words.join(' ')} does not run a command.`);
  return parsed;
}
