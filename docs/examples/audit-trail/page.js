/**
 * Returns up to 50 of a tenant's events, newest first, optionally for one actor. For the next page,
 * pass the last row's `time` and `id`. Take the tenant from the login, never from the request.
 */
export async function readPage(db, tenant, { actor, time = 'infinity', id = '' } = {}) {
  const { rows } = await db.query(
    `SELECT time, id, actor, action FROM events
     WHERE channel_id = (SELECT channel_id FROM tenants WHERE name = $1)
       AND ($2::text IS NULL OR actor = $2) AND (time, id) < ($3, $4)
     ORDER BY time DESC, id DESC LIMIT 50`,
    [tenant, actor || null, time, id],
  );
  return rows;
}
