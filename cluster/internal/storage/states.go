package storage

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/task"
)

// streamsApp is the application label, in metrics, of the state databases that cache the indexes of streams.
const streamsApp = "(streams)"

// AppOf is the application that a task belongs to, by the name of the task.
func AppOf(name string) string {
	if strings.HasPrefix(name, streams.CachePrefix) {
		return streamsApp
	} else if strings.HasPrefix(name, scan.DatabasePrefix) {
		return "(sql-indexes)"
	} else if strings.HasPrefix(name, iceberg.IndexPrefix) {
		return "(iceberg-indexes)"
	}
	if of, _, ok := task.ParseGlobalName(name); ok {
		return of
	}
	id, err := task.ParseID(name)
	must(err == nil, "task %q", name)
	return id.App
}

// StateMemory is the memory that the state databases use, by application.
func (s *Storage) StateMemory() map[string]int64 {
	bytes := map[string]int64{}
	for _, d := range s.States.InMemory() {
		bytes[AppOf(d.Task)] += d.MemTable + d.CacheBytes
	}
	return bytes
}

// AppsWithRows names the applications that have state stores on this node. It blocks on the disk.
func AppsWithRows(all state.States) ([]string, error) {
	states, err := all.List()
	var apps []string
	for _, s := range states {
		if id, err := task.ParseID(s.Task); err == nil {
			apps = append(apps, id.App)
		}
	}
	slices.Sort(apps)
	return slices.Compact(apps), err
}
