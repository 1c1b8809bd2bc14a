/**
 * The commands that `commands.long.test.ts` runs, in order, against NATS in operator mode.
 * `steps.test.ts` fails if a mode of the CLI that connects to NATS has neither a step nor an exemption.
 *
 * `@` stands for the test's directory.
 */

/** An action on the machines or on NATS, which the CLI cannot perform. */
export type Action = 'issueUsers' | `${'start' | 'kill' | 'replaceKey'} ${string}`;

export interface Step {
  readonly line: string;
  readonly says: RegExp;
  readonly exitCode?: number;
  /** Set if the command runs in the directory of the organization acme. */
  readonly isOfAcme?: true;
  /** Saves the standard output in this file. */
  readonly saveAs?: string;
  readonly after?: readonly Action[];
}

const step = (line: string, says: RegExp, rest: Partial<Step> = {}): Step => ({
  line,
  says,
  ...rest,
});
const acme = (line: string, says: RegExp): Step => step(line, says, { isOfAcme: true });
const C = '-c mychannel';

export const steps: readonly Step[] = [
  step('channel create -f @cluster/channels', /mychannel/),
  step('channel list', /mychannel/),
  step(`submit ${C} first --id payment-1 --json`, /payment-1/, { saveAs: 'receipt' }),
  step(`submit ${C} --key seat --after 0 {"eventId":"a"}`, /seat@1/),
  step(`submit ${C} --lines @lines --id-prefix line`, /2 /),
  step(`submit ${C} --atomic @batch`, /atomic-1/),
  step(`fetch ${C} 1`, /payment-1/),
  step(`fetch ${C} --id payment-1`, /first/),
  step(`history ${C} seat`, /"a"/),
  step(`history ${C} seat --newest`, /"a"/),
  step(`follow ${C} --from 0 --count 3`, /config/),
  step(`follow ${C} --transactions --from 0 --count 1`, /payment-1/),
  step(
    `follow ${C} --csv --until 2999-01-01`,
    new RegExp(Buffer.from('payment-1').toString('hex')),
  ),
  step(`follow ${C} --key-prefix se --from 0 --count 1`, /seat@1/),
  step(`prove ${C} payment-1`, /tlog-proof/),
  step(`verify ${C}`, /verified/),
  step('verify --receipt @receipt', /payment-1 is transaction/),
  step(`archive ${C} --to @archive --once`, /blocks in/),
  step(`bench ${C} --transactions 3 --size 1`, /3 transactions/),
  step('status', /3 of 3 orderers up/),
  step('config print', /credsFile/),
  step(`channel info ${C}`, /channel id/),
  step(`channel info ${C} --state`, /configBlock/),
  step(`channel info ${C} --policy`, /quorum/),

  step(`channel config show ${C}`, /maxTransactions/),
  step(`channel config set batch.maxTransactions=77 ${C}`, /77/),
  step(`channel config edit ${C} --yes`, /78/),
  step(`channel freeze ${C} --out @change.yaml`, /Wrote the change/),
  step('channel config diff -f @change.yaml', /frozen/),
  step('channel config sign -f @change.yaml', /[Ss]igned/),
  step('channel config apply -f @change.yaml --yes', /frozen/),
  step(`channel unfreeze ${C}`, /✓/),
  step(`channel freeze ${C}`, /✓/),
  step(`channel unfreeze ${C}`, /✓/),

  step('user add billing', /permissions\.tsv/, { after: ['issueUsers'] }),
  step(`submit ${C} paid --creds @cluster/keys/billing.creds --user billing`, /is transaction/),
  step(`writer add billing,client ${C}`, /accepts only/),
  step(`writer remove client ${C}`, /keys:\n.*billing\n$/),
  step(`writer list ${C}`, /billing/),
  step(
    `admin add billing ${C} --sign-with @cluster/keys/admin.signing.nk,@cluster/keys/billing.signing.nk`,
    /1 of these 3/,
  ),
  step(`admin remove billing ${C}`, /1 of these 2/),
  step(`admin list ${C}`, /needs 1 of these 2/),
  step('user remove billing', /revoke/),

  step('orderer drain orderer1', /is drained/),
  step('orderer undrain orderer1', /can lead again/),
  step('orderer backup orderer1', /has written/),
  step(`member transfer-leader orderer2 ${C}`, /orderer2 leads/),
  step('orderer rotate-key orderer3', /has left/, { after: ['replaceKey orderer3'] }),
  step('orderer rotate-key orderer3', /signs with/),
  step('orderer rotate-key orderer1 --all', /orderer1 has left/, {
    after: ['replaceKey orderer1'],
  }),
  step('orderer rotate-key orderer1 --all', /orderer2 has left/, {
    after: ['replaceKey orderer2'],
  }),
  step('orderer rotate-key orderer1 --all', /orderer3 has left/, {
    after: ['replaceKey orderer3'],
  }),
  step('orderer rotate-key orderer1 --all', /orderer3 signs with/),

  step('orderer add orderer4', /on its machine/, { after: ['issueUsers', 'start orderer4'] }),
  step(`member add orderer4 ${C}`, /orderer4/),
  step(`member remove orderer4 ${C}`, /✓/),
  step(`member leave orderer4 ${C}`, /✓/),
  step('member add orderer4 --all', /orderer4/),
  step('member remove orderer3 --all', /✓/),
  step(`member replace orderer4 orderer3 ${C}`, /orderer3/),
  step('member replace orderer3 orderer4 --all', /orderer4/),
  // The only acceptable warning depends on the disk of the machine that runs the test.
  step('doctor', /No problems found|^(?!.*! (?!read-ahead)).*\n0 problems/s),

  step('channel create -f @left.yaml --members orderer1,orderer3', /left/),
  step('channel create -f @right.yaml --members orderer1,orderer3', /right/, {
    after: ['kill orderer3'],
  }),
  step('recover -c left --yes --force', /left/),
  step('recover --all --yes --force', /right/),
  step('member remove orderer3 --all', /left/),
  step('channel remove -c left --yes', /✓/),
  step('orderer remove orderer3', /no longer in the cluster[\s\S]*revoke/),
  step(`fabric upgrade ${C}`, /No Fabric adapter has joined/, { exitCode: 2 }),

  acme('channel create -f @trade.yaml --members acme-1 --out @trade.genesis', /Wrote/),
  acme('channel join -f @trade.genesis --yes', /acme-1 joined trade/),
  acme('organization remove globex', /Removed globex/),
  acme('channel withdraw -c trade --yes', /trade/),
];

/** Maps a reason to the modes that need no step. */
export const exemptions: Readonly<Record<string, readonly string[]>> = {
  'It is a service, which sends only the requests of an application.': [
    ...['gateway', 'gateway --operations-port', 'postgres', 'postgres --operations-port'],
    ...['archive --channel --serve', 'witness'],
  ],
  'It needs machines, and sends the requests of "status", "channel create" and "member".': [
    'deploy',
    'orderer add --machine',
    'orderer replace',
  ],
  'It sends the same requests as "status".': ['status --watch', 'status --postgres'],
  'It needs a Fabric network, and creates channels with "channel create".': [
    'fabric serve',
    'fabric copy',
  ],
};
