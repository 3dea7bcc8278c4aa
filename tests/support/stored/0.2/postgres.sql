CREATE TABLE redlock_fence (
    resource text NOT NULL,
    token bigint NOT NULL,
    CONSTRAINT redlock_fence_token_check CHECK (((token >= 1) AND (token <= '9007199254740991'::bigint)))
);
INSERT INTO redlock_fence VALUES ('written', 1795000000000010);
ALTER TABLE ONLY redlock_fence
    ADD CONSTRAINT redlock_fence_pkey PRIMARY KEY (resource);
