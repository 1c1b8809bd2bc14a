/**
 * Checkpoints: what a voter does that signs another tree than the one it has.
 */
import {
  cosign,
  cosignerName,
  formatOrigin,
  type Hash,
  type Node,
  type SignedCheckpoint,
} from '@cairn/ledger';
import { encodeHeads, type Head } from '@cairn/orderer/frames';
import { CHANNEL, type Harness, losing } from './harness.ts';
import type { Scenario } from './scenario.ts';

/** Sends a valid signature over another root of the newest size to all others. */
function signAnotherRoot(stage: Harness, liar: string): void {
  const { signer, orderer } = stage.node(liar);
  const { channelId, height } = stage.channel(liar);
  const root = new Uint8Array(32).fill(height) as Hash;
  const origin = formatOrigin({ channel: stage.channel(liar).config.channel, history: channelId });
  for (const size of [height, height + 1]) {
    const time = Math.floor(stage.channel(liar).time.nowMs! / 1_000);
    const { signature } = cosign(signer, cosignerName(liar), { origin, size, root }, time);
    const head = { channelId, size, root, time, signature };
    const [frame] = encodeHeads(orderer!.store.directory, [head], 1024);
    for (const name of stage.names.filter((each) => each !== liar)) {
      stage.cluster.mail.forge(liar, `cairn.heartbeat.${name}.${liar}`, frame!);
    }
  }
}

/** Calls `heard` with each signature that arrives anywhere. */
function listen(stage: Harness, heard: (to: string, from: string, head: Head) => void): void {
  for (const name of stage.names) {
    const { certification } = stage.channel(name);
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

/** From one millisecond to the next: signatures arrive one after the other. */
function watchCertificates(stage: Harness, forMs: number): void {
  for (let ms = 0; ms < forMs; ms++) {
    stage.run(1);
    for (const name of stage.names) {
      const channel = stage.node(name).channel(CHANNEL);
      const newest = channel?.certification.newest;
      if (channel === undefined || newest == null || newest.size !== channel.height) continue;
      const { nodes, outgoing } = channel.config;
      const [voters, previous] = [
        nodes.filter(({ votes }) => votes),
        nodes.filter(({ id }) => outgoing.includes(id)),
      ];
      const isCertified = isSignedBy(newest, voters) && isSignedBy(newest, previous);
      stage.check(isCertified, `${name} calls ${newest.size} blocks certified without a majority`);
    }
  }
}

/** While `isLost` says so, no signature reaches anyone. */
function loseSignatures(stage: Harness, isLost: () => boolean): void {
  for (const name of stage.names) {
    const { certification } = stage.channel(name);
    const receive = certification.receive.bind(certification);
    certification.receive = (from, head) => isLost() || receive(from, head);
  }
}

export const certificateScenarios: readonly Scenario[] = [
  {
    key: 'exchange with signatures',
    name: 'a membership change begins while a majority signs, and ends only with its handover',
    bugs: ['certificates'],
    options: { orderers: 5 },
    play(stage) {
      stage.begin();
      let isLost = true;
      loseSignatures(stage, () => isLost);
      const outgoing = () => stage.channel('orderer1').config.outgoing.length;
      stage.change('orderer1', { orderer4: null, orderer5: null });
      stage.run(8_000);
      stage.check(outgoing() === 0, 'no exchange begins while nobody signs');
      isLost = false;
      stage.until('it begins', () => outgoing() > 0);
      isLost = true;
      stage.run(8_000);
      stage.check(outgoing() > 0, 'it does not end without its handover');
      isLost = false;
      stage.until('it ends', () => outgoing() === 0);
      stage.finish(['orderer1', 'orderer2', 'orderer3']);
    },
  },
  {
    key: 'config blocks are signed',
    name: 'each voter signs the tree that ends with a config block, however many blocks follow',
    bugs: ['certificates'],
    play(stage) {
      stage.begin();
      const signed = new Map<number, Set<string>>();
      listen(stage, (_to, from, { size }) => {
        signed.set(size, (signed.get(size) ?? new Set()).add(from));
      });
      const configs: number[] = [];
      for (let at = 0; at < 200; at++) {
        stage.submit(`steady-${at}`, 'orderer1');
        if (at === 60) stage.change('orderer1', { orderer3: 'learner' });
        stage.run(3);
        const { number } = stage.channel('orderer1').configAt;
        if (number > 0 && configs.at(-1) !== number) configs.push(number);
      }
      stage.check(
        configs.length >= 2,
        `an exchange under load needs several blocks, not ${configs}`,
      );
      for (const number of configs) {
        const names = signed.get(number + 1)?.size ?? 0;
        stage.check(names >= 2, `${names} voters signed the tree that ends with block ${number}`);
      }
      stage.finish();
    },
  },
  {
    key: 'never a smaller tree',
    name: 'a voter that has restarted signs no smaller tree than before',
    bugs: ['certificates'],
    play(stage) {
      stage.begin();
      const sizes = new Map<string, number>();
      let less = 0;
      listen(stage, (_to, from, { size, time }) => {
        if (time > 0 && size < (sizes.get(from) ?? 0)) less += 1;
        if (time > 0) sizes.set(from, Math.max(size, sizes.get(from) ?? 0));
      });
      stage.run(500);
      // The leader does not learn what orderer2 has, so it tells it of no newer commit after the start.
      stage.post.rule = losing(
        ({ from, message }) => from === 'orderer2' && message.type === 'appendResponse',
      );
      const { height } = stage.channel('orderer1');
      stage.submit('signed', 'orderer1');
      stage.until('orderer2 has signed it', () => (sizes.get('orderer2') ?? 0) > height);
      stage.crash('orderer2');
      stage.post.rule = losing(({ to, message }) => to === 'orderer2' && message.type === 'append');
      stage.start('orderer2');
      stage.run(1_500);
      stage.check(less === 0, `${less} signatures cover less than earlier ones`);
      stage.finish();
    },
  },
  {
    key: 'signed when applied',
    name: 'a voter signs no block that is not committed',
    bugs: ['certificates'],
    play(stage) {
      stage.begin();
      let early = 0;
      listen(stage, (_to, from, { size }) => {
        if (size > stage.channel(from).height) early += 1;
      });
      stage.post.rule = losing(({ message }) => message.type === 'append');
      const [height, asked] = [stage.channel('orderer1').height, stage.submit('open', 'orderer1')];
      stage.run(700);
      stage.check(stage.channel('orderer1').height === height, 'nothing commits meanwhile');
      stage.check(early === 0, `${early} signatures cover a block that only stands in a log`);
      stage.finish();
      stage.check(asked.reply !== null, 'the submission is answered');
    },
  },
  {
    key: 'certified by a majority',
    name: 'a checkpoint is certified by a majority, and by one of the previous voters while they change',
    bugs: ['certificates'],
    options: { orderers: 5 },
    play(stage) {
      stage.begin();
      for (let at = 0; at < 5; at++) {
        stage.submit(`before-${at}`, 'orderer1');
        watchCertificates(stage, 100);
      }
      stage.change('orderer1', { orderer4: null, orderer5: null });
      watchCertificates(stage, 1_500);
      stage.finish(['orderer1', 'orderer2', 'orderer3']);
    },
  },
  {
    key: 'handover on a majority',
    name: 'a membership change ends when a majority of the next ones has its handover on disk',
    bugs: ['certificates'],
    options: { orderers: 5 },
    play(stage) {
      stage.begin();
      const next = ['orderer1', 'orderer2', 'orderer3'];
      // Signatures reach the leader alone, so the others have to fetch what it makes of them.
      for (const name of stage.names.slice(1)) stage.channel(name).certification.receive = () => {};
      stage.change('orderer1', { orderer4: null, orderer5: null });
      const { config } = stage.channel('orderer1');
      stage.until(
        'the exchange begins',
        () => stage.channel('orderer1').config.outgoing.length > 0,
      );
      stage.until('it ends', () => stage.channel('orderer1').config.outgoing.length === 0);
      const kept = next.filter((name) => stage.channel(name).certification.handovers.newest);
      stage.check(config.nodes.length === 5, 'five orderers had votes');
      stage.check(kept.length >= 2, `the handover is on the disks of ${kept}`);
      stage.finish(next);
    },
  },
  {
    key: 'another root',
    name: 'a leader that signs another root changes no checkpoint, and stops nobody',
    bugs: ['certificates'],
    play(stage) {
      stage.begin();
      const heard = new Set<string>();
      listen(stage, (to, _from, { time, root }) => {
        if (time > 0 && root.every((byte) => byte === root[0])) heard.add(to);
      });
      for (let at = 0; at < 10; at++) {
        signAnotherRoot(stage, 'orderer1');
        stage.committed(`under-lies-${at}`, 'orderer1');
        stage.run(150);
      }
      stage.check(heard.size === stage.names.length - 1, 'all others receive the lies');
      stage.until('all blocks are certified', () =>
        stage.names.every((name) => {
          const { certification, height } = stage.channel(name);
          return certification.height === height;
        }),
      );
      const texts = stage.names.map((name) => stage.channel(name).certification.newest?.text);
      stage.check(new Set(texts).size === 1, `all of ${CHANNEL} have one checkpoint`);
      stage.finish();
    },
  },
];
