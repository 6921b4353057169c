package cluster

import (
	"context"
	"net"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
)

// openWorkerApps creates the service for the applications of workers. It needs the relay.
func (m *Member) openWorkerApps() (err error) {
	codecs := schemajson.Codecs{Decoder: m.config.Decode}
	if m.config.SQL != nil {
		codecs.Formats = m.config.SQL.Formats
	}
	m.workerApps, err = workerapps.New(workerapps.Ports{
		Self: m.id.member, System: m.system, Cluster: m.cluster, Guarded: m.protection.guard(m.cluster), Fanout: m.fanout, Run: m.Run,
		NextTable: m.news.next, Define: m.define, Memory: m.memory.Workers, TaskRoom: taskRoom(m),
		CatchUp: func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		OwnerOf: definitionOwner, Allows: m.protection.allows, Audit: m.protection.note, Registry: m.registryOf, Codecs: codecs,
		Authenticates: m.config.requiresAuthentication(), OnlyKnownTopics: m.config.OnlyKnownTopics, Logger: m.config.Logger, Now: m.config.Now,
	})
	m.clientPort = m.workerApps.Port(m.cluster)
	return err
}

// workerAddress is where workers reach this node. It is empty if the node only knows that it listens on all interfaces.
func (m *Member) workerAddress() string {
	if host, _, _ := net.SplitHostPort(m.GRPCAddr()); net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return m.GRPCAddr()
}

func (m *Member) removeApp(ctx context.Context, who broker.Who, name string, deleteState bool) (app.Reset, error) {
	return m.workerApps.Remove(ctx, who, name, deleteState)
}

// RemoveApp implements client.AppRemover.
func (l local) RemoveApp(ctx context.Context, name string, deleteState bool) (app.Reset, error) {
	return l.m.removeApp(ctx, l.who(), name, deleteState)
}
