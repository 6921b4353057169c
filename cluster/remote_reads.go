package cluster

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
func (m *Member) openRemoteReader() {
	dir := filepath.Join(m.dir, remoteCacheDirName)
	if m.objects == nil {
		if err := os.RemoveAll(dir); err != nil { // a crash may have left it
			m.config.Logger.Warn("cache of remote segments cannot be removed", "err", err)
		}
		return
	}
	m.remoteReader = remotelog.New(remotelog.Config{
		Store: m.objects, Logger: m.config.Logger, CacheDir: dir, CacheBytes: m.config.ObjectStore.CacheBytes, FreeBytes: m.store.Free,
		MemoryBytes: m.memory.Plan.RemoteChunks(),
	})
}

// reportRemoteReads adds the failing reads of the object store to the node's report. It names no topic: all viewers of health see it.
func (m *Member) reportRemoteReads(r *placement.Report) {
	named := ""
	for _, f := range m.remoteReader.Failures() {
		switch {
		case !f.Damage:
			r.RemoteRead = f.Err.Error()
		case f.Key != named && len(r.RemoteDamage) < maxReportedObjects:
			r.RemoteDamage, named = append(r.RemoteDamage, f.Err.Error()), f.Key
		}
	}
}
