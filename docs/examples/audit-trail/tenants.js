/**
 * Creates and opens the tenants' channels. `service` has these fields:
 *
 *   client      a Cairn client
 *   db          a PostgreSQL pool
 *   definition  the members and policies of a new channel
 *   author      the key that signs events
 */

/** A channel name has up to 63 lowercase letters, digits and hyphens. The prefix avoids reserved names. */
const channelNameOf = (tenant) => `tenant-${tenant}`;

async function findChannelId(db, tenant) {
  const { rows } = await db.query('SELECT channel_id FROM tenants WHERE name = $1', [tenant]);
  return rows[0]?.channel_id;
}

/**
 * Creates a tenant's channel, and saves its id. It is safe to repeat, even concurrently, and needs an
 * administrator's login.
 *
 * Until the id is saved, every attempt must use the same definition, or it fails with CHANNEL_EXISTS.
 * During a partition, definitions with no member in common could even create two ledgers.
 * To reuse the name of a removed tenant, delete its row and add `reuseName: true` to the definition.
 */
export async function signUp({ client, db, definition }, tenant) {
  if ((await findChannelId(db, tenant)) !== undefined) return;
  const options = { ...definition, timeoutMs: 10_000 };
  const { channelId } = await client.createChannel(channelNameOf(tenant), options);
  await db.query('INSERT INTO tenants VALUES ($1, $2) ON CONFLICT DO NOTHING', [tenant, channelId]);
}

/**
 * Opens a channel by name and id. Without the id, a channel whose members are all down could look
 * like a wrong name, and fail with CHANNEL_NOT_FOUND.
 */
export function trailOf({ client, author }, tenant, channelId) {
  return client.channel(channelNameOf(tenant), { channelId, author });
}

/** Returns a tenant's channel. A service can keep the result for all later events. */
export async function openTrail(service, tenant) {
  const channelId = await findChannelId(service.db, tenant);
  if (channelId === undefined) throw new Error(`Unknown tenant: ${tenant}`);
  return trailOf(service, tenant, channelId);
}
