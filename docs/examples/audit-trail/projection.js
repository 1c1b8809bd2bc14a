/**
 * Copies every tenant's events to the `events` table. To rebuild the table, stop the projection and
 * empty the table.
 *
 * A recovery from quorum loss can lose projected events, which stops that tenant's projection with
 * CHANNEL_MISMATCH. The table may then have the only record of those events. After every recovery:
 *
 * 1. Bring back all members, and stop the projection.
 * 2. Run `psql -c 'CREATE TABLE events_before AS TABLE events; TRUNCATE events'`, which empties the
 *    table only if the copy succeeds. Restart the projection.
 * 3. Once it has caught up, list the lost events:
 *    `SELECT channel_id, id FROM events_before EXCEPT SELECT channel_id, id FROM events`
 * 4. Record those events again, from your original data if possible.
 */
import { setTimeout } from 'node:timers/promises';
import { CairnError, jsonOf } from '@cairn/client';
import { trailOf } from './tenants.js';

const TENANT_POLL_MS = 1000;

/** A malformed event is permanent, so it must not stop the projection. */
function textOf(value) {
  return typeof value === 'string' ? value.replaceAll('\0', '').slice(0, 500).toWellFormed() : '';
}

function rowOf(event) {
  const { time, actor, action } = jsonOf(event) ?? {};
  const ms = Date.parse(textOf(time));
  return {
    id: event.id,
    // The block's timestamp shows when the event was ordered, which is later after an outage.
    ms: ms > 0 ? ms : event.timestampMs,
    actor: textOf(actor),
    action: textOf(action),
  };
}

async function project(service, { name, channel_id: channelId }, options) {
  const { db } = service;
  const { rows } = await db.query(
    'SELECT block, hash FROM events WHERE channel_id = $1 ORDER BY block DESC LIMIT 1',
    [channelId],
  );
  const from = rows[0] ? { number: Number(rows[0].block), hash: rows[0].hash } : 'oldest';
  const trail = trailOf(service, name, channelId);
  const groups = trail.followTransactions({ ...options, from, waitForOrderers: true });
  for await (const { position, transactions } of groups) {
    // One statement saves a block's events and its position, so a crash cannot separate them.
    await db.query(
      `INSERT INTO events SELECT $1, $2, $3, id, to_timestamp(ms / 1000), actor, action
       FROM json_to_recordset($4) AS (id text, ms float8, actor text, action text)
       ON CONFLICT DO NOTHING`,
      [channelId, position.number, position.hash, JSON.stringify(transactions.map(rowOf))],
    );
  }
}

/**
 * Projects all tenants, including new ones, until `until` aborts. Calls `report(tenant, error)` when
 * a tenant's projection waits or stops, and `report(tenant, null)` when it resumes or the channel is
 * removed. A channel's error affects only its tenant. A database error ends all projections.
 */
export async function projectTenants(service, report, until) {
  const failure = new AbortController();
  const ended = AbortSignal.any([until, failure.signal]);
  const projections = new Map();

  async function run(tenant) {
    const onConnectionChange = (connected, reason) =>
      report(tenant.name, connected ? null : reason);
    try {
      await project(service, tenant, { onConnectionChange, until: ended });
    } catch (error) {
      if (!(error instanceof CairnError)) failure.abort(error);
      else report(tenant.name, error.code === 'CHANNEL_REMOVED' ? null : error);
    }
  }

  try {
    while (!ended.aborted) {
      const { rows } = await service.db.query('SELECT name, channel_id FROM tenants');
      for (const tenant of rows) {
        if (!projections.has(tenant.channel_id)) projections.set(tenant.channel_id, run(tenant));
      }
      await setTimeout(TENANT_POLL_MS);
    }
  } catch (error) {
    failure.abort(error);
  }
  await Promise.all(projections.values());
  failure.signal.throwIfAborted();
}
