//go:build node || integration

package cluster

// Journal keeps the lines of a log, for tests from outside the package too.
type Journal = journal

// Count returns how often a text occurs in the log.
func (j *journal) Count(what string) int { return j.count(what) }
