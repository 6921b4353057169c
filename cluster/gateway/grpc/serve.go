package grpc

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/experimental"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/internal/places"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
)

// Sizes of the transport, in bytes. A stream's window bounds what its client may send before the handler takes it.
const (
	streamWindow = 1 << 20
	connWindow   = 4 << 20
	ioBuffer     = 128 << 10
	headerBytes  = 16 << 10
)

// connectTimeout is how long a new connection may take to begin.
const connectTimeout = 20 * time.Second

// door is one door being served.
type door struct {
	port    broker.Port
	o       Options
	records *records

	responses      *unsent.Share
	early, buffers portion // of Options.Requests
	places         *places.Counter
	cutOffs        *listener.CutOffLog

	life      context.Context // ends with draining
	end       context.CancelFunc
	draining  <-chan struct{} // closed when the door ends: streams say so and end
	published atomic.Uint32   // spreads records without a key
	wg        sync.WaitGroup  // of goroutines beside the handlers'

	outage outage
}

// Serve takes connections from l and answers their calls from p. It blocks until ctx ends or l fails; then it takes
// nothing more, lets what is in flight finish, for at most DrainTimeout, tells streams that it closes, and returns when
// all its goroutines have ended. It closes l. The error is nil where ctx was the reason.
func Serve(ctx context.Context, l net.Listener, p broker.Port, o Options) error {
	d := &door{port: p, o: o.withDefaults()}
	d.life, d.end = context.WithCancel(context.Background())
	d.draining = d.life.Done()
	d.records = &records{d: d}
	d.responses, d.cutOffs = unsent.NewShare(d.o.Responses), listener.NewCutOffLog(d.o.Logger, "grpc")
	d.early.limit, d.buffers.limit = d.o.Requests.Limit()/16*3, d.o.Requests.Limit()/16
	d.places = places.New(d.o.MaxStreams)
	s, alive := d.server()
	drained := make(chan struct{})
	unhook := context.AfterFunc(ctx, func() {
		defer close(drained)
		alive.end()
		d.drain(s)
	})
	err := s.Serve(d.listen(l))
	if unhook() { // the listener failed by itself
		alive.end()
		d.drain(s)
		d.wg.Wait()
		return fmt.Errorf("serve grpc on %s: %w", l.Addr(), err)
	}
	<-drained
	d.wg.Wait()
	return nil
}

// listen bounds the connections of l.
func (d *door) listen(l net.Listener) net.Listener {
	return listener.Limit(l, listener.Limits{
		Security: d.o.Security, Connections: d.o.MaxConnections, Full: func(net.Conn) { d.o.Observer.Refused() }, Sessions: "grpc",
	})
}

// server makes the gRPC server with everything that it serves.
func (d *door) server() (*rpc.Server, *health) {
	options := []rpc.ServerOption{
		rpc.ForceServerCodecV2(chargingCodec{wire.Codec()}),
		rpc.MaxRecvMsgSize(MaxMessageBytes),
		rpc.MaxConcurrentStreams(uint32(d.o.ConnStreams)),
		rpc.StaticStreamWindowSize(streamWindow), rpc.StaticConnWindowSize(connWindow),
		rpc.Creds(handshake{d}), rpc.InTapHandle(beginStream), rpc.ReadBufferSize(0), // see flow.Read
		rpc.WriteBufferSize(d.writeBuffer()),
		experimental.BufferPool(wire.Buffers()),
		rpc.MaxHeaderListSize(headerBytes), rpc.ConnectionTimeout(connectTimeout), rpc.WaitForHandlers(true),
		rpc.KeepaliveParams(keepalive.ServerParameters{
			MaxConnectionIdle: d.o.IdleTimeout, Time: d.o.KeepaliveTime, Timeout: d.o.KeepaliveTimeout,
		}),
		rpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: d.o.MinPing, PermitWithoutStream: true}),
		rpc.ChainUnaryInterceptor(d.call), rpc.ChainStreamInterceptor(d.stream),
		rpc.StatsHandler(connections{d}),
	}
	s := doorway{rpc.NewServer(options...), d}
	apiv1.RegisterRecordsServer(s, d.records)
	apiv1.RegisterTopicsServer(s, &topics{d: d})
	apiv1.RegisterGroupsServer(s, &groups{d: d})
	apiv1.RegisterShareGroupsServer(s, &shareGroups{d: d})
	apiv1.RegisterSettingsServer(s, &settings{d: d})
	if d.o.Memberships != nil {
		apiv1.RegisterConsumerServer(s, &consumer{d: d})
	}
	apiv1.RegisterJobsServer(s, &jobs{d: d})
	if d.o.Workers != nil {
		apiv1.RegisterWorkersServer(s, &workers{d: d})
	}
	apiv1.RegisterAppsServer(s, &apps{d: d})
	apiv1.RegisterRowsServer(s, &rows{d: d})
	if d.o.Actors != nil {
		apiv1.RegisterActorsServer(s, &actorCalls{d: d})
		apiv1.RegisterActorOperationsServer(s, &actorCalls{d: d})
	}
	apiv1.RegisterTransactionsServer(s, &transactions{d: d})
	apiv1.RegisterMembersServer(s, &members{d: d})
	apiv1.RegisterOperationsServer(s, &operations{d: d})
	apiv1.RegisterLossesServer(s, &losses{d: d})
	apiv1.RegisterUpgradesServer(s, &upgrades{d: d})
	apiv1.RegisterQueueServer(s, &queue{d: d})
	apiv1.RegisterAccessServer(s, &rights{d: d})
	alive := newHealth(s.Server, d.o.Ready)
	healthv1.RegisterHealthServer(s, alive)
	reflection.Register(s)
	return s.Server, alive
}

// writeBuffer is the size of the buffer that a connection holds while it writes. A thousand blocked connections should hold no more than
// the pool for responses.
func (d *door) writeBuffer() int {
	if d.o.Responses == nil {
		return ioBuffer
	}
	return int(min(max(d.o.Responses.Limit()>>10, ioBuffer/4), ioBuffer))
}

// drain ends the server: politely, and after DrainTimeout at once.
func (d *door) drain(s *rpc.Server) {
	d.end()
	late := time.AfterFunc(d.o.DrainTimeout, s.Stop)
	defer late.Stop()
	s.GracefulStop()
}
