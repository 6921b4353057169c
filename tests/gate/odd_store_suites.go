package main

import "strconv"

// oddStoreSuites run backups, prunes, tiering and restores against an object store with odd responses, and kill them.
func oddStoreSuites(z *sizes) []step {
	const folders = "cluster/backup/... cluster/internal/remotelog partition/tiered partition/offload actors/tiering state/objectstore/... " +
		"tests/oddstore"
	args := []string{"-seed=" + strconv.Itoa(z.seed), "-seeds=" + z.count("ODD_STORE_SEEDS", 1, 10)}
	return []step{
		suite("oddstore/plain", 120, folders, []string{"weed"}, goTest{packages: "./tests/oddstore", skip: names("Encrypted"), args: args}),
		suite("oddstore/encrypted", 110, folders, []string{"weed"}, goTest{packages: "./tests/oddstore", run: names("Encrypted"), args: args}),
	}
}
