-- Runs before each new version, so every statement must be repeatable.
CREATE TABLE IF NOT EXISTS visits (visitor text NOT NULL, day date NOT NULL DEFAULT current_date);
