/**
 * Removes and adds members, rotates keys and restarts orderers under constant load. It then checks
 * that every membership change has a handover (a proof of the change, signed by the outgoing
 * voters), that a proof links block 0 to the latest keys, and that certification kept up.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@cairn/client';
import { type ChannelConfig, leavingVoters, orThrow, parseConfig } from '@cairn/ledger';
import { startLocalCluster } from '../cli/support.ts';

export interface MembershipChangeOptions {
  /** The minimum number of membership changes. */
  readonly exchanges: number;
  readonly perSecond: number;
}

export interface MembershipChangeResult {
  readonly exchanges: number;
  readonly withoutHandover: readonly number[];
  readonly acknowledged: number;
  readonly refused: number;
  /** The longest time that a block waited for certification. */
  readonly lateMs: number;
  readonly isProved: boolean;
}

const ORDERERS = 5;
const LOOK_EVERY_MS = 50;
const SUBMIT_EVERY_MS = 10;
const CHANNEL = 'mychannel';

type Client = Awaited<ReturnType<typeof connect>>;
type Channel = ReturnType<Client['channel']>;

/** Tracks the certification lag from the heights that any orderer reports. */
class CertificationLag {
  worstMs = 0;
  readonly #heights: { readonly height: number; readonly atMs: number }[] = [];
  #certified = 0;

  look(height: number, certified: number): void {
    const nowMs = performance.now();
    if (height > (this.#heights.at(-1)?.height ?? 0)) this.#heights.push({ height, atMs: nowMs });
    this.#certified = Math.max(this.#certified, certified);
    while ((this.#heights[0]?.height ?? Number.POSITIVE_INFINITY) <= this.#certified) {
      this.#heights.shift();
    }
    const [oldest] = this.#heights;
    if (oldest !== undefined) this.worstMs = Math.max(this.worstMs, nowMs - oldest.atMs);
  }
}

/** Returns the numbers of the config blocks in which voters leave, newest first. */
async function membershipChangesOf(channel: Channel): Promise<number[]> {
  const exchanges: number[] = [];
  for (let number = (await channel.info()).configNumber; number > 0;) {
    const block = await channel.block(number);
    const config: ChannelConfig = orThrow(parseConfig(block.transactions[0]!.payload)).config;
    if (leavingVoters(config).length > 0) exchanges.push(number);
    number = (await channel.block(number - 1)).configNumber;
  }
  return exchanges;
}

async function lackHandover(channel: Channel, numbers: readonly number[]): Promise<number[]> {
  const lacking: number[] = [];
  for (const number of numbers) {
    const text = Buffer.from(await channel.readTree(`handover ${number}`)).toString();
    if (!text.includes(`\nindex ${number}\n`)) lacking.push(number);
  }
  return lacking;
}

export async function runMembershipChanges(
  { exchanges, perSecond }: MembershipChangeOptions,
  say: (line: string) => void,
): Promise<MembershipChangeResult> {
  const cluster = await startLocalCluster(ORDERERS);
  const done = async (...words: readonly string[]): Promise<void> => {
    say(`cairn ${words.join(' ')}`);
    const { exitCode, stderr } = await cluster.run(words);
    if (exitCode !== 0)
      throw new Error(`cairn ${words.join(' ')} ended with ${exitCode}: ${stderr}`);
  };
  const nkeySeed = readFileSync(join(cluster.dir, 'keys', 'client.nk'), 'utf8').trim();
  const client = await connect({
    servers: cluster.clusterJson().nats,
    credentials: { nkeySeed },
    user: 'client',
  });
  const timers: NodeJS.Timeout[] = [];
  try {
    const channel = client.channel(CHANNEL);
    const first = await channel.submit('the first one');
    let acknowledged = 0;
    let refused = 0;
    const submit = (): void => {
      for (let at = 0; at < (perSecond * SUBMIT_EVERY_MS) / 1_000; at++) {
        channel.submit('pay 5 to alice').then(
          () => (acknowledged += 1),
          () => (refused += 1),
        );
      }
    };
    const late = new CertificationLag();
    const look = (): void => {
      channel.info().then(
        ({ height, certifiedHeight = 0 }) => late.look(height, certifiedHeight),
        () => {},
      );
    };
    timers.push(setInterval(submit, SUBMIT_EVERY_MS), setInterval(look, LOOK_EVERY_MS));
    for (let round = 0; (await membershipChangesOf(channel)).length < exchanges; round++) {
      const name = `orderer${(round % ORDERERS) + 1}`;
      const other = `orderer${((round + 2) % ORDERERS) + 1}`;
      if (round % 2 === 0) await done('orderer', 'rotate-key', name);
      else {
        await done('member', 'remove', name, '-c', CHANNEL);
        await done('member', 'add', name, '-c', CHANNEL);
      }
      await done('stop', other);
      await done('start', other);
    }
    for (const timer of timers.splice(0)) clearInterval(timer);
    const numbers = await membershipChangesOf(channel);
    const withoutHandover = await lackHandover(channel, numbers);
    const { exitCode } = await cluster.run(['prove', first.id, '-c', CHANNEL]);
    return {
      exchanges: numbers.length,
      withoutHandover,
      acknowledged,
      refused,
      lateMs: Math.round(late.worstMs),
      isProved: exitCode === 0,
    };
  } finally {
    for (const timer of timers) clearInterval(timer);
    await client.close();
    await cluster.close();
  }
}
