package cluster

import (
	"github.com/millstream-io/millstream/cluster/app/host"
	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/topology/task"
)

// newApps creates the host of this node's applications. The broker of port is set later.
func (m *Member) newApps(port *hostlocal.Port) *host.Host {
	return host.New(host.Config{
		Port: port, System: m.system, States: m.states, Now: m.config.Now, Ahead: m.clocks.ahead, Logger: m.config.Logger,
		CommitInterval: m.config.CommitInterval, RequestTime: localTimeout, OnlyKnownTopics: m.config.OnlyKnownTopics,
		Self: m.id.member, Shared: port.Shared, Workers: m.config.TaskWorkers, CleanupDelay: m.config.StateCleanupDelay,
		TaskPorts: m.config.taskPorts, MaxTransactionTimeout: m.config.MaxTransactionTimeout,
		TraceBytes:  m.memory.Plan.Traces(trace.MaxBytes),
		StateMemory: func() map[string]int64 { return stateMemory(m.states) }, Writers: m.sqlWriters,
		Memory: func(app string) task.Memory { return m.memory.Tasks.Account(app) },
		Observer: host.Observer{
			Runs:       m.metrics.AppRuns,
			Task:       func(id task.ID, next task.Observer) task.Observer { return m.metrics.Task(id, next) },
			QueriedRow: m.metrics.QueriedRow, QueriedPage: m.metrics.QueriedPage, Moved: m.metrics.TaskMoved, Fenced: m.metrics.TaskFenced,
		},
	})
}

// stateMemory is the memory that the state databases use, by application.
func stateMemory(states *statedb.States) map[string]int64 {
	bytes := map[string]int64{}
	for _, d := range states.InMemory() {
		bytes[appOf(d.Task)] += d.MemTable + d.CacheBytes
	}
	return bytes
}
