package cluster

import (
	"github.com/millstream-io/millstream/cluster/app/host"
	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/topology/task"
)

// newApps makes the host of this member's applications. It works over port, whose broker comes later.
func (m *Member) newApps(port *hostlocal.Port) *host.Host {
	return host.New(host.Config{
		Port: port, System: m.system, States: m.states, Now: m.config.Now, Logger: m.config.Logger,
		CommitInterval: m.config.CommitInterval, RequestTime: localTimeout, OnlyKnownTopics: m.config.OnlyKnownTopics,
		Self: m.id.member, Shared: port.Shared, Workers: m.config.TaskWorkers, CleanupDelay: m.config.StateCleanupDelay,
		TaskPorts: m.config.taskPorts, MaxTransactionTimeout: m.config.MaxTransactionTimeout,
		StateMemory: m.stateMemory, Writers: m.sqlWriters,
		Observer: host.Observer{
			Runs:       m.metrics.AppRuns,
			Task:       func(id task.ID, next task.Observer) task.Observer { return m.metrics.Task(id, next) },
			QueriedRow: m.metrics.QueriedRow, QueriedPage: m.metrics.QueriedPage, Moved: m.metrics.TaskMoved, Fenced: m.metrics.TaskFenced,
		},
	})
}

// stateMemory is what the state databases have in memory, by application.
func (m *Member) stateMemory() map[string]int64 {
	bytes := map[string]int64{}
	for _, d := range m.states.InMemory() {
		bytes[appOf(d.Task)] += d.MemTable + d.CacheBytes
	}
	return bytes
}
