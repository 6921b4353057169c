package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"

	"github.com/millstream-io/millstream/cluster/gateway/grpc"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// door is a listener being served.
type door struct {
	listens    string // "host:port"
	advertised string // where clients are told to find it
	cancel     context.CancelFunc
	done       chan error
}

func newDoor(l net.Listener) *door {
	at := l.Addr().String()
	return &door{listens: at, advertised: at, done: make(chan error, 1)}
}

// serve runs what answers at the door. The member knows the door by then: the first request may ask for its address.
func (m *Member) serve(d *door, name string, answer func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	d.cancel = cancel
	go func() {
		err := answer(ctx)
		if err != nil {
			m.config.Logger.Error(name+" door closed by itself", "err", err)
		}
		d.done <- err
	}()
}

// address is where a door is found, empty where there is none.
func (d *door) address() string {
	if d == nil {
		return ""
	}
	return d.advertised
}

// drain tells a door to take no more and to answer what it has.
func (d *door) drain() {
	if d != nil {
		d.cancel()
	}
}

// close drains a door and waits for it.
func (d *door) close() error {
	if d == nil {
		return nil
	}
	d.cancel()
	return <-d.done
}

// KafkaAddr is the address that Kafka clients may use, "host:port", or empty where the door is closed.
func (m *Member) KafkaAddr() string { return m.kafka.address() }

// GRPCAddr is the address that the gRPC services are served on, "host:port", or empty where the door is closed.
func (m *Member) GRPCAddr() string { return m.grpc.address() }

// openKafka serves the Kafka protocol; nil: the door stays closed.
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
		Logger: m.config.Logger, Advertised: d.advertised, Listener: name, Now: m.config.Now,
		MemberBytes: m.inFlight, DrainTimeout: closeTimeout, Bulletins: m.bulletins,
		Observer: m.config.doorObserver, Security: m.protection.forListener("kafka"),
	}
	if o.Observer == nil {
		o.Observer = m.metrics.Kafka()
	}
	m.serve(d, "kafka", func(ctx context.Context) error { return kafka.Serve(ctx, l, m.protection.guard(m.broker), o) })
}

// advertised is what clients of the Kafka door are told, empty where it stays closed.
func (m *Member) advertised(l net.Listener) string {
	if l == nil {
		return ""
	}
	if m.config.AdvertisedKafka != "" {
		return m.config.AdvertisedKafka
	}
	return l.Addr().String()
}

// openGRPC serves the gRPC services; nil: the door stays closed.
func (m *Member) openGRPC(l net.Listener) {
	if l == nil {
		return
	}
	m.grpc = newDoor(l)
	m.grpc.advertised = cmp.Or(m.config.AdvertisedGRPC, m.grpc.listens)
	o := grpc.Options{
		Logger: m.config.Logger, Now: m.config.Now, MemberBytes: m.inFlight, DrainTimeout: closeTimeout,
		ReadBytes: m.config.RequestBytes / 4, Degraded: m.sampler.Degraded,
		Observer: m.metrics.GRPC(), Memberships: m.memberships, Ready: m.unready, Security: m.protection.forListener("grpc"),
	}
	m.serve(m.grpc, "grpc", func(ctx context.Context) error { return grpc.Serve(ctx, l, m.protection.guard(m.port()), o) })
}

// closeDoors drains the doors that clients use, at the same time. Listeners that were given and never served are closed.
func (m *Member) closeDoors() error {
	if m.kafka == nil {
		listener.Close(m.config.KafkaListener)
	}
	if m.grpc == nil {
		listener.Close(m.config.GRPCListener)
	}
	if m.nats == nil {
		listener.Close(m.config.NATSListener)
	}
	m.grpc.drain()
	m.nats.drain()
	m.kafka.drain()
	return errors.Join(m.named.close(), m.kafka.close(), m.grpc.close(), m.nats.close())
}
