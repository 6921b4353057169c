package tieredstore

import (
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/placement"
)

const (
	remoteCacheDirName = "remote-cache"
	// maxReportedObjects is how many missing or damaged objects a node names in its heartbeat.
	maxReportedObjects = 5
)

// openRemoteReader starts the reader of remote segments, if the node has an object store.
func (s *Store) openRemoteReader() {
	dir := filepath.Join(s.c.Dir, remoteCacheDirName)
	if s.Objects == nil {
		if err := os.RemoveAll(dir); err != nil { // a crash may have left it
			s.c.Logger.Warn("cache of remote segments cannot be removed", "err", err)
		}
		return
	}
	s.Reader = remotelog.New(remotelog.Config{
		Store: s.Objects, Logger: s.c.Logger, CacheDir: dir, CacheBytes: s.c.CacheBytes, FreeBytes: s.node.Storage.Log.Free,
		MemoryBytes: s.c.Plan.RemoteChunks(),
	})
}

// ReportReads adds the failing reads of the object store to the node's report. It names no topic: all viewers of health see it.
func (s *Store) ReportReads(r *placement.Report) {
	named := ""
	for _, f := range s.Reader.Failures() {
		switch {
		case !f.Damage:
			r.RemoteRead = f.Err.Error()
		case f.Key != named && len(r.RemoteDamage) < maxReportedObjects:
			r.RemoteDamage, named = append(r.RemoteDamage, f.Err.Error()), f.Key
		}
	}
}
