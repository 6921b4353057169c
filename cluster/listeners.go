package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"

	"github.com/millstream-io/millstream/cluster/gateway/grpc"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
)

// door is a listener being served.
type door struct {
	listens    string // "host:port"
	advertised string // the address that clients are given
	cancel     context.CancelFunc
	done       chan error
}

func newDoor(l net.Listener) *door {
	at := l.Addr().String()
	return &door{listens: at, advertised: at, done: make(chan error, 1)}
}

// serve runs a gateway on a listener. The node must have stored d already: the first request may need its address.
func (m *Member) serve(d *door, name string, answer func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	d.cancel = cancel
	go func() {
		err := answer(ctx)
		if err != nil {
			m.config.Logger.Error(name+" listener closed unexpectedly", "err", err)
		}
		d.done <- err
	}()
}

// address is the advertised address, or empty for a nil listener.
func (d *door) address() string {
	if d == nil {
		return ""
	}
	return d.advertised
}

// drain makes the gateway stop accepting, and finish the requests in flight.
func (d *door) drain() {
	if d != nil {
		d.cancel()
	}
}

// close drains a listener and waits for it.
func (d *door) close() error {
	if d == nil {
		return nil
	}
	d.cancel()
	return <-d.done
}

// KafkaAddr is the "host:port" that Kafka clients may use, or empty if there is no Kafka listener.
func (m *Member) KafkaAddr() string { return m.kafka.address() }

// GRPCAddr is the "host:port" of the gRPC listener, or empty if there is none.
func (m *Member) GRPCAddr() string { return m.grpc.address() }

// openKafka serves the Kafka protocol on l, unless it is nil.
func (m *Member) openKafka(l net.Listener) {
	if l == nil {
		return
	}
	m.kafka = newDoor(l)
	m.kafka.advertised = m.advertised(l)
	m.serveKafka(m.kafka, l, "")
	for _, n := range m.named {
		n.served = true
		m.serveKafka(n.server, n.listener, n.name)
	}
}

// serveKafka serves one listener; the default one has no name.
func (m *Member) serveKafka(d *door, l net.Listener, name string) {
	o := kafka.Options{
		Logger: m.loggerOf(loglevel.Kafka), Advertised: d.advertised, Listener: name, Now: m.config.Now,
		Requests: m.memory.Requests, Responses: m.memory.Responses,
		MaxConnections: m.memory.Plan.Connections(kafka.MemoryPerConnection, kafka.DefaultMaxConnections),
		DrainTimeout:   closeTimeout, Bulletins: m.jobReports, Jobs: m.jobService,
		Observer: m.config.doorObserver, Security: m.protection.forListener("kafka"), CommitByTopicID: m.config.KafkaCommitByTopicID,
	}
	if o.Observer == nil {
		o.Observer = m.metrics.Kafka()
	}
	o.Security = m.probes.AddListener(probe.Kafka, name, l, o.Security)
	m.serve(d, "kafka", func(ctx context.Context) error { return kafka.Serve(ctx, l, m.protection.guard(m.broker), o) })
}

// advertised is the address that Kafka clients are given, or empty if l is nil.
func (m *Member) advertised(l net.Listener) string {
	if l == nil {
		return ""
	}
	if m.config.AdvertisedKafka != "" {
		return m.config.AdvertisedKafka
	}
	return l.Addr().String()
}

// openGRPC serves the gRPC services on l, unless it is nil.
func (m *Member) openGRPC(l net.Listener) {
	if l == nil {
		return
	}
	m.grpc = newDoor(l)
	m.grpc.advertised = cmp.Or(m.config.AdvertisedGRPC, m.grpc.listens)
	o := grpc.Options{
		Logger: m.config.Logger, Now: m.config.Now, Requests: m.memory.Requests, Responses: m.memory.Responses,
		DrainTimeout: closeTimeout, Degraded: m.sampler.Degraded, Advisories: m.sampler.Advisories, Actors: m.calls, Workers: m.workerApps,
		Observer: m.metrics.GRPC(), Memberships: m.memberships, Ready: m.unready, Security: m.protection.forListener("grpc"),
	}
	o.Security = m.probes.AddListener(probe.GRPC, "", l, o.Security)
	m.serve(m.grpc, "grpc", func(ctx context.Context) error { return grpc.Serve(ctx, l, m.protection.guard(m.port()), o) })
}

// closeDoors drains the client listeners concurrently. Listeners that were given and never served are closed.
func (m *Member) closeDoors() error {
	m.calls.Close() // waiting calls would hold up the listeners
	if m.kafka == nil {
		listener.Close(m.config.KafkaListener)
	}
	if m.grpc == nil {
		listener.Close(m.config.GRPCListener)
	}
	if m.nats == nil {
		listener.Close(m.config.NATSListener)
	}
	if m.postgres == nil {
		listener.Close(m.config.PostgresListener)
	}
	m.grpc.drain()
	m.nats.drain()
	m.kafka.drain()
	return errors.Join(m.named.close(), m.kafka.close(), m.grpc.close(), m.nats.close(), m.postgres.close())
}
