CREATE TABLE redlock_fence (
    resource text NOT NULL,
    token bigint NOT NULL
);
INSERT INTO redlock_fence VALUES ('written', 1795000000000010);
ALTER TABLE ONLY redlock_fence
    ADD CONSTRAINT redlock_fence_pkey PRIMARY KEY (resource);
