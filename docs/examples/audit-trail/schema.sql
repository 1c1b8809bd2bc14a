-- The channel id is the hash of the channel's genesis block. Back up this table with your business data.
CREATE TABLE IF NOT EXISTS tenants (
  name text PRIMARY KEY,
  channel_id text NOT NULL UNIQUE CHECK (channel_id ~ '^[0-9a-f]{64}$')
);

-- The projection. Its rows belong to a channel id, so a new channel with an old name starts empty.
CREATE TABLE IF NOT EXISTS events (
  channel_id text,
  block bigint,
  hash text,
  id text,
  time timestamptz,
  actor text,
  action text,
  PRIMARY KEY (channel_id, block, id)
);
CREATE INDEX IF NOT EXISTS events_by_time ON events (channel_id, time, id);
CREATE INDEX IF NOT EXISTS events_by_actor ON events (channel_id, actor, time, id);
