package listeners

import (
	"context"
	"net"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/grpc"
	"github.com/millstream-io/millstream/cluster/internal/probe"
)

// OpenGRPC opens the gRPC listener without serving it.
func (s *Set) OpenGRPC(advertised string) (err error) {
	s.GRPC, err = open(s.c.Protection.Listener("grpc").Door, advertised)
	return err
}

// ServeGRPC serves the gRPC listener, if it is open. o has the node's services; its limits and security are set here.
func (s *Set) ServeGRPC(port broker.Port, o grpc.Options) {
	l := s.GRPC
	if l == nil {
		return
	}
	o.Logger, o.Now, o.Observer = s.c.Logger, s.c.Now, s.c.Metrics.GRPC()
	o.Requests, o.Responses, o.DrainTimeout = s.c.Memory.Requests, s.c.Memory.Responses, DrainTimeout
	o.Security = s.c.Probes.AddListener(probe.GRPC, "", l.socket, s.c.Protection.ForListener("grpc"))
	s.serve(l, "grpc", func(ctx context.Context) error { return grpc.Serve(ctx, l.socket, s.c.Protection.Guard(port), o) })
}

// WorkerAddress is where workers reach this node. It is empty if the node only knows that it listens on all interfaces.
func (s *Set) WorkerAddress() string {
	if host, _, _ := net.SplitHostPort(s.GRPC.Advertised()); net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return s.GRPC.Advertised()
}
