CREATE TABLE `redlock_fence` (
  `resource` varbinary(3072) NOT NULL,
  `token` bigint(20) unsigned NOT NULL,
  PRIMARY KEY (`resource`),
  CONSTRAINT `redlock_fence_name_length` CHECK (octet_length(`resource`) < 3072),
  CONSTRAINT `redlock_fence_token_range` CHECK (`token` between 1 and 9007199254740991)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci ROW_FORMAT=DYNAMIC;
INSERT INTO `redlock_fence` VALUES ('written', 1795000000000010);
