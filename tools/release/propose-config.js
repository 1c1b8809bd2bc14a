/**
 * Loaded into orderers of the first release, which had no command to change a channel. The leader
 * proposes the changes in a file, as that release's own tests did. Other processes are unaffected.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const { RELEASE_CHECKOUT: checkout, RELEASE_PROPOSALS: file } = process.env;

async function watch() {
  const at = (path) => pathToFileURL(join(checkout, 'packages', path)).href;
  const { Orderer } = await import(at('orderer/dist/orderer.js'));
  const { beginMembershipChange, updateConfig } = await import(at('ledger/dist/index.js'));
  const orderers = new Set();
  const { join: joinChannel } = Orderer.prototype;
  Orderer.prototype.join = function (...parameters) {
    orderers.add(this);
    return joinChannel.apply(this, parameters);
  };
  const changed = (config, { change, name }) => {
    const { batch, members } = config;
    if (change === 'batch') return updateConfig(config, { batch: { ...batch, timeoutMs: 50 } });
    const others = members.filter((member) => member.name !== name);
    const member = { ...members.find((each) => each.name === name), role: 'voter' };
    return beginMembershipChange(config, change === 'remove' ? others : [...others, member]);
  };
  setInterval(() => {
    if (!existsSync(file)) return;
    const proposal = JSON.parse(readFileSync(file, 'utf8'));
    for (const { channels } of orderers) {
      const channel = channels.find(({ config }) => config.channel === proposal.channel);
      if (channel?.proposeConfig(changed(channel.config, proposal))) rmSync(file, { force: true });
    }
  }, 100).unref();
}

if (process.argv.includes('orderer')) await watch();
