package cluster

import (
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/placement"
)

// openJobs makes jobs in processes of their own applications of m.cluster.
func (m *Member) openJobs() {
	m.jobService = jobs.NewService(jobs.Config{
		Table: m.table.Load, NextTable: m.news.next, Define: m.define, Reserved: m.reservedApp, Now: m.config.Now, Logger: m.config.Logger,
		Coordinates: func(group string) (uint64, error) {
			_, term, err := m.directory.groups.partition(group)
			return term, err
		},
	})
	m.jobService.Offer(m.fanout)
	offerTraces(m.fanout, m.apps.Traces, m.jobService)
	m.cluster = jobs.NewPort(m.cluster, m.apps, m.fanout, m.jobService)
}

// reservedApp reports whether no job may have a name. That includes stopped queries, whose state stores SQL would read from the job.
func (m *Member) reservedApp(name string) bool {
	_, connector := placement.ConnectorOf(name)
	t := m.table.Load()
	return connector || statements.IsQueryApp(name) || workerapps.Defined(t, name) || m.apps.Runs(name) || len(t.App(name).Hosts) > 0
}
