package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/gateway/grpc"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	"github.com/millstream-io/millstream/cluster/internal/listeners"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
)

// KafkaAddr is the "host:port" that Kafka clients may use, or empty if there is no Kafka listener.
func (m *Member) KafkaAddr() string { return m.listeners.Kafka.Advertised() }

// KafkaListenerAddr is the advertised "host:port" of a named listener, or empty if there is no such listener.
func (m *Member) KafkaListenerAddr(name string) string { return m.listeners.Named(name).Advertised() }

// GRPCAddr is the "host:port" of the gRPC listener, or empty if there is none.
func (m *Member) GRPCAddr() string { return m.listeners.GRPC.Advertised() }

// NATSAddr is the "host:port" of the NATS listener, or empty if there is none.
func (m *Member) NATSAddr() string { return m.listeners.NATS.Advertised() }

// NATSWebSocketAddr is the "host:port" of the WebSocket listener for NATS clients, or empty if there is none.
func (m *Member) NATSWebSocketAddr() string { return m.listeners.NATSWebSocket.Advertised() }

// PostgresAddr is the "host:port" of the PostgreSQL listener, or empty if there is none.
func (m *Member) PostgresAddr() string { return m.listeners.Postgres.Advertised() }

// ReloadCertificates checks the files of Config.Security now, as the node does every 10 s. If the files cannot be used, the old
// certificates stay in use, and the health check reports why.
func (m *Member) ReloadCertificates() { m.protection.ReloadCertificates() }

// serveClients lets clients in over Kafka, gRPC and NATS. The node's table is current by now.
func (m *Member) serveClients(context.Context) error {
	if err := m.listeners.OpenGRPC(m.config.AdvertisedGRPC); err != nil {
		return err
	}
	m.protection.CaughtUp()
	m.protection.StartAudit(m.id.member, m.local.Transport(""))
	if len(m.config.Schemas) > 0 {
		m.schemas.Open(registry.Options{
			Client: m.local.OwnClient(), Languages: m.config.Schemas, Shared: m.config.linked(), MaxBytes: m.memory.Plan.Schemas(),
			Logger: m.config.Logger, Now: m.config.Now,
		}, m.cluster, m.metadata)
	}
	m.listeners.ServeKafka(m.broker, kafka.Options{
		Logger: m.loggerOf(loglevel.Kafka), Bulletins: m.jobReports, Jobs: m.jobService, Observer: m.config.doorObserver,
		CommitByTopicID: m.config.KafkaCommitByTopicID,
	})
	m.serveGRPC()
	nats := listeners.NATSConfig{
		Self: m.id.member, Router: m.router, Port: m.port, Calls: m.calls, Ahead: m.clocks.Ahead, Table: m.table.Load, Events: m.streams,
		Advertised: m.config.AdvertisedNATS, Optional: m.config.NATSOptional, Origins: m.config.NATSWebSocketOrigins, Inner: m.cluster,
	}
	if m.config.linked() {
		nats.Cluster, nats.LinkAddress = m.id.cluster, m.linkAddress
	}
	return m.listeners.ServeNATS(nats)
}

func (m *Member) serveGRPC() {
	m.listeners.ServeGRPC(m.port, grpc.Options{
		Degraded: m.sampler.Degraded, Advisories: m.sampler.Advisories, Actors: m.calls, Workers: m.workerApps,
		Memberships: m.memberships, Ready: m.status.Unready,
	})
}
