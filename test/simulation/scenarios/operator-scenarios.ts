/** Scenarios in which another party tries to delete an orderer's blocks, or to make it join. */
import { encodeKey, type Signer, utf8 } from '@cairn/ledger';
import { encodeMemberNotice } from '@cairn/orderer/frames';
import {
  type BusMessage,
  type HeaderRecord,
  headerNames,
  signOperatorRequest,
} from '@cairn/transport';
import { subjects } from '../world/cluster.ts';
import { keyedHashCrypto, signerOf } from '../world/crypto.ts';
import { CHANNEL, type Harness } from './harness.ts';
import type { Scenario } from './scenario.ts';

const [owner, otherParty] = [signerOf(keyedHashCrypto, 201), signerOf(keyedHashCrypto, 202)];
const operators = [encodeKey(owner.publicKey)];
const payload = utf8(JSON.stringify({ channel: CHANNEL }));

/** Returns functions that sign and send `leave` requests to one orderer. */
function leaveRequests(harness: Harness, orderer: string) {
  const bus = harness.cluster.connectClient('admin');
  const subject = subjects.admin(orderer, 'leave');
  const send = (headers: HeaderRecord): BusMessage => {
    const replies: BusMessage[] = [];
    bus.request(subject, payload, { timeoutMs: 5_000, headers }, (outcome) => {
      if (outcome.kind === 'reply') replies.push(outcome.message);
    });
    harness.until('leave is answered', () => replies.length > 0);
    return replies[0]!;
  };
  const sign = (signer: Signer, nonce: string): HeaderRecord => {
    const challenge = send({}).header(headerNames.challenge) ?? '';
    return signOperatorRequest(signer, { challenge, nonce, subject, payload });
  };
  const hasBlocks = (): boolean => harness.node(orderer).channel(CHANNEL) !== undefined;
  return { send, sign, hasBlocks };
}

export const operatorScenarios: readonly Scenario[] = [
  {
    key: 'operator deletes',
    name: 'a former member keeps its blocks unless its operator has just signed a request',
    options: { operators },
    play(harness) {
      const rest = ['orderer1', 'orderer2'];
      const { send, sign, hasBlocks } = leaveRequests(harness, 'orderer3');
      const expectKept = (what: string, headers: HeaderRecord): void => {
        send(headers);
        harness.check(hasBlocks(), `the blocks survive ${what} request`);
      };
      harness.begin();
      const early = sign(owner, 'early');
      expectKept("a member's", early);
      harness.change('orderer1', { orderer3: null });
      const isDeletable = () => harness.channel('orderer3').membership.whyNeeded === null;
      harness.until('orderer3 is no longer needed', isDeletable);
      expectKept('an unsigned', {});
      expectKept('a repeated', early);
      expectKept('a foreign', sign(otherParty, 'foreign'));
      expectKept('a forged', {
        ...sign(otherParty, 'forged'),
        [headerNames.author]: operators[0]!,
      });
      const delayed = sign(owner, 'delayed');
      harness.crash(...rest);
      harness.run(60_000);
      expectKept('an expired', delayed);
      harness.crash('orderer3');
      harness.finish(rest);
    },
  },
  {
    key: 'operator consents',
    name: 'an orderer with operators ignores an invitation that they have not announced',
    options: { operators, spares: 1 },
    play(harness) {
      const members = ['orderer1', 'orderer2', 'orderer3'];
      harness.start(...harness.names);
      harness.lead('orderer1');
      harness.committed('warm', 'orderer1');
      harness.untilAgreed(members);
      harness.change('orderer1', { orderer4: 'learner' });
      harness.run(4_000);
      harness.check(harness.node('orderer4').channel(CHANNEL) === undefined, 'orderer4 stays out');
      harness.crash('orderer4');
      harness.finish(members);
    },
  },
  {
    key: 'former member reports a removal',
    name: "a former member cannot make a member's blocks deletable",
    options: { orderers: 4 },
    play(harness) {
      const rest = ['orderer1', 'orderer2', 'orderer3'];
      harness.begin();
      harness.change('orderer1', { orderer4: null });
      harness.run(2_000);
      harness.crash('orderer1', 'orderer2');
      const victim = harness.channel('orderer3');
      harness.until('orderer3 has no leader', () => victim.leaderName === null);
      const origin = { channelId: victim.channelId, node: 0, directory: 1 };
      const subject = subjects.raft({ channel: CHANNEL, to: 'orderer3', from: 'orderer4' });
      const notice = encodeMemberNotice(origin, { kind: 'removed', block: 1_000 });
      harness.cluster.memberNetwork.forge('orderer4', subject, notice);
      harness.run(500);
      harness.check(victim.membership.whyNeeded !== null, 'orderer3 keeps its blocks');
      harness.crash('orderer4');
      harness.finish(rest);
    },
  },
];
