CREATE FUNCTION redlock_fence_written() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN NEW.read_token := NULL; RETURN NEW; END $$;
CREATE TABLE redlock_fence (
    resource text NOT NULL,
    token bigint NOT NULL,
    read_token bigint,
    written_token bigint,
    CONSTRAINT redlock_fence_token_check CHECK (((token >= 1) AND (token <= '9007199254740991'::bigint)))
);
INSERT INTO redlock_fence VALUES ('written', 1795000000000010, NULL, NULL);
INSERT INTO redlock_fence VALUES ('read', 1795000000000020, 1795000000000020, 1795000000000010);
ALTER TABLE ONLY redlock_fence
    ADD CONSTRAINT redlock_fence_pkey PRIMARY KEY (resource);
CREATE TRIGGER redlock_fence_written BEFORE UPDATE OF token ON redlock_fence FOR EACH ROW WHEN ((old.read_token = new.token)) EXECUTE FUNCTION redlock_fence_written();
