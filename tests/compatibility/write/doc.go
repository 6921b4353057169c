// Command write writes released/COMMIT_*_test.go from a checkout of a new release. It runs in the folder of the module:
//
//	git worktree add ../released 4b05a995
//	go run ./tests/compatibility/write -commit 4b05a995 ../released
package main
