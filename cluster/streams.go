package cluster

import "github.com/millstream-io/millstream/cluster/internal/streams"

// streamsApp is the application label, in metrics, of the state databases that cache the indexes of streams.
const streamsApp = "(streams)"

func newStreamHost(m *Member) *streams.Host {
	return streams.New(streams.Config{
		System: m.system, Table: m.table.Load, Replicas: m.directory.localReplicas, Broker: m.broker, Cluster: m.cluster, States: m.states,
		Step: m.steppers.Submit, DiskJob: m.jobs.Submit, CatchUp: m.catchUp, Closing: m.closing, CreateTopics: m.config.makesTopics(),
		Count: m.metrics.Streams().Count, Logger: m.config.Logger, Now: m.config.Now, MaxSubjects: m.memory.Plan.Subjects(),
		Shortage: m.memory.Shortage, Ahead: m.clocks.ahead, KnowsClock: func() bool { return !m.config.linked() || m.clocks.known() },
	})
}
