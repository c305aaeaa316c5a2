-- Creates the decision table, or migrates one whose only key is the token. It can be run repeatedly.
CREATE TABLE IF NOT EXISTS decisions (token text PRIMARY KEY, commit boolean NOT NULL);

DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'decisions'::regclass AND attname = 'cluster_id') THEN
    -- Existing rows do not say where they come from. They get the empty scope, which matches no cluster.
    ALTER TABLE decisions
      ADD cluster_id text NOT NULL DEFAULT '',
      ADD transactional_id text NOT NULL DEFAULT '',
      DROP CONSTRAINT decisions_pkey,
      ADD PRIMARY KEY (cluster_id, transactional_id, token);
    -- Without the defaults, a service that still inserts only the token fails before it decides anything.
    ALTER TABLE decisions ALTER cluster_id DROP DEFAULT, ALTER transactional_id DROP DEFAULT;
  END IF;
END $$;

-- The scopes that have adopted the unscoped decision of their prepared transaction, if they had one.
CREATE TABLE IF NOT EXISTS decision_scopes (cluster_id text, transactional_id text, PRIMARY KEY (cluster_id, transactional_id));
