/** Checks the properties of the container engine that the tests of Compose rely on. */
import { expect, onTestFinished, test } from 'vitest';
import { composeServices } from './compose.ts';
import { canStartEngine, startEngine } from './engine.ts';

test.runIf(canStartEngine())(
  'a container resolves names while ports join and leave its bridge',
  { timeout: 300_000 },
  async () => {
    const engine = await startEngine();
    onTestFinished(() => engine.close());
    const { image } = composeServices().nats1!;
    const services = { idle: { image, command: ['sleep', 'infinity'], stop_signal: 'SIGKILL' } };
    const started = await engine.run(`echo '${JSON.stringify({ services })}' >compose.yaml
      docker compose up --detach`);
    expect(started.exitCode, started.output).toBe(0);

    // The port of a container has a random hardware address. Each of these is the lowest so far.
    const bridge = `$(ip -brief link show type bridge | awk '$2 == "UP" { print $1 }')`;
    for (const change of [
      `ip link add low address 00:00:00:00:00:02 master ${bridge} type veth`,
      `ip link add lower address 00:00:00:00:00:01 master ${bridge} type veth`,
      'ip link delete lower',
    ]) {
      const { exitCode, output } = await engine.run(
        `${change} && docker compose exec -T idle nslookup -type=a idle.`,
      );
      expect(exitCode, `${change}\n${output}`).toBe(0);
    }
  },
);
