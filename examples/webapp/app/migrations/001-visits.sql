CREATE TABLE IF NOT EXISTS visits (visitor text NOT NULL);
