/** Scenarios for checkpoint signatures and handovers. */
import {
  cosign,
  cosignerName,
  formatOrigin,
  type Hash,
  type Node,
  type SignedCheckpoint,
} from '@cairn/ledger';
import { encodeHeads, type Head } from '@cairn/orderer/frames';
import { CHANNEL, dropping, type Harness } from './harness.ts';
import type { Scenario } from './scenario.ts';

/**
 * Sends the other members correctly signed checkpoints with a wrong Merkle root, for the current
 * tree size and the next.
 */
function signAnotherRoot(harness: Harness, liar: string): void {
  const { signer, orderer } = harness.node(liar);
  const { channelId, height } = harness.channel(liar);
  const root = new Uint8Array(32).fill(height) as Hash;
  const origin = formatOrigin({
    channel: harness.channel(liar).config.channel,
    history: channelId,
  });
  for (const size of [height, height + 1]) {
    const time = Math.floor(harness.channel(liar).time.nowMs! / 1_000);
    const { signature } = cosign(signer, cosignerName(liar), { origin, size, root }, time);
    const head = { channelId, size, root, time, signature };
    const [frame] = encodeHeads(orderer!.store.directory, [head], 1024);
    for (const name of harness.names.filter((each) => each !== liar)) {
      harness.cluster.memberNetwork.forge(liar, `cairn.heartbeat.${name}.${liar}`, frame!);
    }
  }
}

/** Calls `heard` for each signature that any orderer receives. */
function listen(harness: Harness, heard: (to: string, from: string, head: Head) => void): void {
  for (const name of harness.names) {
    const { certification } = harness.channel(name);
    const receive = certification.receive.bind(certification);
    certification.receive = (from, head) => {
      heard(name, from, head);
      receive(from, head);
    };
  }
}

const isSignedBy = ({ signatures }: SignedCheckpoint, nodes: readonly Node[]): boolean => {
  const names = new Set(signatures.map(({ name }) => name));
  const signed = nodes.filter(({ name }) => names.has(cosignerName(name)));
  return nodes.length === 0 || 2 * signed.length > nodes.length;
};

/** Checks every millisecond, to see each state as the signatures arrive. */
function watchCertificates(harness: Harness, forMs: number): void {
  for (let ms = 0; ms < forMs; ms++) {
    harness.run(1);
    for (const name of harness.names) {
      const channel = harness.node(name).channel(CHANNEL);
      const newest = channel?.certification.newest;
      if (channel === undefined || newest == null || newest.size !== channel.height) continue;
      const { nodes, outgoing } = channel.config;
      const [voters, previous] = [
        nodes.filter(({ votes }) => votes),
        nodes.filter(({ id }) => outgoing.includes(id)),
      ];
      const isCertified = isSignedBy(newest, voters) && isSignedBy(newest, previous);
      harness.check(
        isCertified,
        `${name} calls ${newest.size} blocks certified without a majority`,
      );
    }
  }
}

/** Drops all signatures while `isLost` returns true. */
function loseSignatures(harness: Harness, isLost: () => boolean): void {
  for (const name of harness.names) {
    const { certification } = harness.channel(name);
    const receive = certification.receive.bind(certification);
    certification.receive = (from, head) => isLost() || receive(from, head);
  }
}

export const certificateScenarios: readonly Scenario[] = [
  {
    key: 'exchange with signatures',
    name: 'a membership change starts only while a majority signs, and ends only with its handover',
    options: { orderers: 5 },
    play(harness) {
      harness.begin();
      let isLost = true;
      loseSignatures(harness, () => isLost);
      const outgoing = () => harness.channel('orderer1').config.outgoing.length;
      harness.change('orderer1', { orderer4: null, orderer5: null });
      harness.run(8_000);
      harness.check(outgoing() === 0, 'no exchange begins while nobody signs');
      isLost = false;
      harness.until('it begins', () => outgoing() > 0);
      isLost = true;
      harness.run(8_000);
      harness.check(outgoing() > 0, 'it does not end without its handover');
      isLost = false;
      harness.until('it ends', () => outgoing() === 0);
      harness.finish(['orderer1', 'orderer2', 'orderer3']);
    },
  },
  {
    key: 'config blocks are signed',
    name: 'each voter signs the tree that ends with a config block, however many blocks follow',
    play(harness) {
      harness.begin();
      const signed = new Map<number, Set<string>>();
      listen(harness, (_to, from, { size }) => {
        signed.set(size, (signed.get(size) ?? new Set()).add(from));
      });
      const configs: number[] = [];
      for (let at = 0; at < 200; at++) {
        harness.submit(`steady-${at}`, 'orderer1');
        if (at === 60) harness.change('orderer1', { orderer3: 'learner' });
        harness.run(3);
        const { number } = harness.channel('orderer1').configAt;
        if (number > 0 && configs.at(-1) !== number) configs.push(number);
      }
      harness.check(
        configs.length >= 2,
        `an exchange under load needs several blocks, not ${configs}`,
      );
      for (const number of configs) {
        const names = signed.get(number + 1)?.size ?? 0;
        harness.check(names >= 2, `${names} voters signed the tree that ends with block ${number}`);
      }
      harness.finish();
    },
  },
  {
    key: 'never a smaller tree',
    name: 'a voter that has restarted signs no smaller tree than before',
    play(harness) {
      harness.begin();
      const sizes = new Map<string, number>();
      let less = 0;
      listen(harness, (_to, from, { size, time }) => {
        if (time > 0 && size < (sizes.get(from) ?? 0)) less += 1;
        if (time > 0) sizes.set(from, Math.max(size, sizes.get(from) ?? 0));
      });
      harness.run(500);
      // Without acknowledgements, the leader cannot advance orderer2's commit index after the
      // restart.
      harness.interceptor.rule = dropping(
        ({ from, message }) => from === 'orderer2' && message.type === 'appendResponse',
      );
      const { height } = harness.channel('orderer1');
      harness.submit('signed', 'orderer1');
      harness.until('orderer2 has signed it', () => (sizes.get('orderer2') ?? 0) > height);
      harness.crash('orderer2');
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === 'orderer2' && message.type === 'append',
      );
      harness.start('orderer2');
      harness.run(1_500);
      harness.check(less === 0, `${less} signatures cover less than earlier ones`);
      harness.finish();
    },
  },
  {
    key: 'signed when applied',
    name: 'a voter signs no block that is not committed',
    play(harness) {
      harness.begin();
      let early = 0;
      listen(harness, (_to, from, { size }) => {
        if (size > harness.channel(from).height) early += 1;
      });
      harness.interceptor.rule = dropping(({ message }) => message.type === 'append');
      const [height, submission] = [
        harness.channel('orderer1').height,
        harness.submit('open', 'orderer1'),
      ];
      harness.run(700);
      harness.check(harness.channel('orderer1').height === height, 'nothing commits meanwhile');
      harness.check(early === 0, `${early} signatures cover a block that only stands in a log`);
      harness.finish();
      harness.check(submission.reply !== null, 'the submission is answered');
    },
  },
  {
    key: 'certified by a majority',
    name: 'a checkpoint needs a majority of the voters, and of the outgoing voters during a change',
    options: { orderers: 5 },
    play(harness) {
      harness.begin();
      for (let at = 0; at < 5; at++) {
        harness.submit(`before-${at}`, 'orderer1');
        watchCertificates(harness, 100);
      }
      harness.change('orderer1', { orderer4: null, orderer5: null });
      watchCertificates(harness, 1_500);
      harness.finish(['orderer1', 'orderer2', 'orderer3']);
    },
  },
  {
    key: 'handover on a majority',
    name: 'a membership change ends when a majority of the incoming voters has stored its handover',
    options: { orderers: 5 },
    play(harness) {
      harness.begin();
      const next = ['orderer1', 'orderer2', 'orderer3'];
      // Only the leader receives signatures, so the others must fetch the handover from it.
      for (const name of harness.names.slice(1))
        harness.channel(name).certification.receive = () => {};
      harness.change('orderer1', { orderer4: null, orderer5: null });
      const { config } = harness.channel('orderer1');
      harness.until(
        'the exchange begins',
        () => harness.channel('orderer1').config.outgoing.length > 0,
      );
      harness.until('it ends', () => harness.channel('orderer1').config.outgoing.length === 0);
      const kept = next.filter((name) => harness.channel(name).certification.handovers.newest);
      harness.check(config.nodes.length === 5, 'five orderers had votes');
      harness.check(kept.length >= 2, `the handover is on the disks of ${kept}`);
      harness.finish(next);
    },
  },
  {
    key: 'another root',
    name: 'a leader that signs a wrong root affects no checkpoint and stops no orderer',
    play(harness) {
      harness.begin();
      const heard = new Set<string>();
      listen(harness, (to, _from, { time, root }) => {
        if (time > 0 && root.every((byte) => byte === root[0])) heard.add(to);
      });
      for (let at = 0; at < 10; at++) {
        signAnotherRoot(harness, 'orderer1');
        harness.committed(`under-lies-${at}`, 'orderer1');
        harness.run(150);
      }
      harness.check(heard.size === harness.names.length - 1, 'all others receive the lies');
      harness.until('all blocks are certified', () =>
        harness.names.every((name) => {
          const { certification, height } = harness.channel(name);
          return certification.height === height;
        }),
      );
      const texts = harness.names.map((name) => harness.channel(name).certification.newest?.text);
      harness.check(new Set(texts).size === 1, `all of ${CHANNEL} have one checkpoint`);
      harness.finish();
    },
  },
];
