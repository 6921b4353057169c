package runner

import (
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

var _ mirror.Provider = (*cluster)(nil)

// MirrorCluster returns the cluster of a mirror's requests, which run outside a task. It reads no producer and no epoch.
func MirrorCluster(l Attempt) connect.Cluster { return &cluster{taskEnv: newTaskEnv(l)} }

// MirrorTarget implements mirror.Provider.
func (c *cluster) MirrorTarget() mirror.Target {
	env := c.taskEnv
	return mirror.Target{
		Logs: mirrorLogs{env}, Groups: mirrorGroups{env}, Access: mirrorAccess{env}, Schemas: mirrorSchemas{env}, Capacity: mirrorCapacity{env},
		Offsets: newMirrorOffsets(env), Streams: mirrorStreams{env},
	}
}
