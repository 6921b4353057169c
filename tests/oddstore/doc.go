// Package oddstore tests that backups, prunes, tiering, retention and restores lose nothing when the object store gives odd responses
// and processes are killed. It runs three nodes of the real binary against SeaweedFS, behind a proxy.
//
// A round runs every operation in a random order, while records are written and the proxy responds oddly. Any operation may fail then.
// After each, the store responds normally, and every kept backup must verify. After each round, all nodes are killed, which empties their
// caches; then the topics, and a restore of every kept backup, must equal a model of what was written.
//
// A seed chooses operations, records, kills and responses. The timing of processes differs between runs, so a seed is no exact replay.
//
//	go test -tags integration ./tests/oddstore -run TestSeeds -v -args -seed 7 -seeds 3 -binary PATH
package oddstore
