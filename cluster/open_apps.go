package cluster

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/actors/standby"
	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app/host"
	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/appstatus"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// openApps creates the host of this node's applications. The broker of hosting is set later.
func (m *Member) openApps(hosting *hostlocal.Port) {
	m.apps = host.New(host.Config{
		Port: hosting, System: m.system, States: m.storage.States, Now: m.config.Now, Ahead: m.clocks.Ahead, Logger: m.config.Logger,
		CommitInterval: m.config.CommitInterval, RequestTime: own.Timeout, OnlyKnownTopics: m.config.OnlyKnownTopics,
		Self: m.id.member, Shared: hosting.Shared, Workers: m.config.TaskWorkers, CleanupDelay: m.config.StateCleanupDelay,
		TaskPorts: m.config.taskPorts, MaxTransactionTimeout: m.config.MaxTransactionTimeout,
		TraceBytes: m.memory.Plan.Traces(trace.MaxBytes), StateMemory: m.storage.StateMemory,
		Writers: func(topic string) []*plan.Graph {
			if m.sql == nil {
				return nil
			}
			return m.sql.Writers(topic)
		},
		Memory: func(app string) task.Memory { return m.memory.Tasks.Account(app) },
		Observer: host.Observer{
			Runs:       m.metrics.AppRuns,
			Task:       func(id task.ID, next task.Observer) task.Observer { return m.metrics.Task(id, next) },
			QueriedRow: m.metrics.QueriedRow, QueriedPage: m.metrics.QueriedPage, Moved: m.metrics.TaskMoved, Fenced: m.metrics.TaskFenced,
		},
	})
	m.system.Register(taskactor.Kind(m.apps.Open, m.workers.Submit))
	if hosting.Shared {
		m.system.Register(standby.Kind(m.apps.OpenStandby, m.standbys.Submit))
	}
	m.appStatus = appstatus.Apps{
		Self: m.id.member, Table: m.table.Load, Host: m.apps, Connect: m.status.Connect, Now: m.config.Now,
		Cluster: func() broker.Inner { return m.cluster }, Workers: func() *workerapps.Service { return m.workerApps },
	}
	m.taskRoom = taskroom.Room{
		Bytes: m.memory.Plan.TaskRoom(), DefaultPartitions: m.config.DefaultPartitions, Table: m.table.Load, Shortage: m.memory.Shortage,
		Running: m.apps.Graphs,
		Apps: func() []*plan.Graph {
			var queries []*plan.Graph
			if m.status.Ready() { // workers can connect before m.sql is set
				queries = statements.GraphsOf(m.sql)
			}
			return slices.Concat(queries, m.workerApps.Graphs())
		},
	}
}

// openWorkerApps creates the service for the applications of workers. It needs the relay.
func (m *Member) openWorkerApps() (err error) {
	codecs := schemajson.Codecs{Decoder: m.config.Decode}
	if m.config.SQL != nil {
		codecs.Formats = m.config.SQL.Formats
	}
	m.workerApps, err = workerapps.New(workerapps.Ports{
		Self: m.id.member, System: m.system, Cluster: m.cluster, Guarded: m.protection.Guard(m.cluster), Fanout: m.fanout, Run: m.Run,
		NextTable: m.metadata.NextTable, Define: m.metadata.Define, CatchUp: m.metadata.AwaitCurrent,
		Memory: m.memory.Workers, TaskRoom: m.taskRoom, Registry: m.schemas.OfOwner, Codecs: codecs,
		OwnerOf: protection.OwnerOf, Allows: m.protection.Allows, Audit: m.protection.Note,
		Authenticates: m.config.requiresAuthentication(), OnlyKnownTopics: m.config.OnlyKnownTopics, Logger: m.config.Logger, Now: m.config.Now,
	})
	m.port = m.workerApps.Port(m.cluster)
	return err
}

func (m *Member) openCalls() {
	decoder := func(ctx context.Context, who broker.Who, acls calls.Authorizer) func([]byte) ([]byte, error) {
		port, ok := acls.(broker.Port) // the client's own, which for a local client checks no ACLs
		if !ok {
			port = m.protection.Guard(m.port)
		}
		return schemajson.ForDisplay(ctx, m.schemas.ClientAs(who, port), m.config.Decode)
	}
	m.calls = calls.New(calls.Config{
		Log: &hostlocal.Port{Broker: m.broker, Cluster: m.cluster}, Stores: m, Jobs: m.cluster, Now: m.config.Now, Audit: m.protection.Note,
		NodeStatus: m.appStatus.NodeStatus, GroupStatus: m.appStatus.JobStatus,
		MemoryBytes: m.memory.Plan.Workers, Charge: m.memory.ChargeCall,
		Apps: m.cluster.Apps, Decoder: decoder, Ahead: m.clocks.Ahead,
	})
}
