package cluster

import (
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
	"github.com/millstream-io/millstream/cluster/statements"
)

// samplerConfig reads fields that are set only at the end of the node's start.
func samplerConfig(m *Member) sampler.Config {
	return sampler.Config{
		Self: m.id.member, ClusterID: m.id.cluster, Metadata: m.id.metadata,
		Table: m.table.Load, Spans: m.store.Spans, Replicas: m.directory.localReplicas, Directory: m.directory,
		Broker: m.broker, Caller: localWho, System: m.system, Fanout: m.fanout, Metrics: m.metrics, Traffic: m.traffic,
		Cluster: m.cluster, Apps: m.apps.Reports, Jobs: m.jobService.Sample, Connect: m.connect, Warnings: m.warnings, SQL: m.sql,
		FailingQueries: func() []string { return statements.FailingQueries(m.sql, m.apps.Reports()) }, FailedWrites: m.repairs.FailedWrites,
		Status: func() *live.Part {
			d := m.Damage()
			return &live.Part{
				FreeBytes: m.store.Free(), Reasons: m.unhealthy(), Notes: m.notes(), Workers: m.workerApps.Local(),
				Damaged: int64(len(d.Lost) + len(d.ReadOnly) + len(d.Ranges) + d.Unlisted),
			}
		},
		ReplicaKinds: []string{
			replica.KindName, readOnlyKind, streamactor.KindName, streams.WakerKind, groupactor.WakerKind, txnactor.WakerKind,
		},
		HideErrors: m.config.requiresAuthentication(), KeepHistory: m.http != nil, Now: m.config.Now, Missed: m.directory.streams.Missed,
	}
}
