package http

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	nethttp "net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// What one connection of HTTP/2 may cost, also before its login. Bodies are rare and small, so the sizes are the least there are.
const (
	connRequests = 16
	frameBytes   = 16 << 10
	bodyBytes    = 64 << 10
)

// Serve answers requests from l. port returns what stands behind the reports, and nil while the member starts: whatever
// needs no port is answered then too. Serve blocks until ctx ends or l fails; then it takes no further connection,
// cuts profiles short, lets the answers in flight finish, for at most DrainTimeout, and returns when all its
// goroutines have ended. It closes l. The error is nil where ctx was the reason.
func Serve(ctx context.Context, l net.Listener, port func() broker.Port, o Options) error {
	o = o.withDefaults()
	meter := router.NewMeter(router.Limits{
		Requests: o.Requests, Responses: o.Responses, BodyPatience: o.ReadTimeout, Multiplexed: max(o.MaxConnections, 2*openRequests),
		Logger: o.Logger,
	})
	s := &nethttp.Server{
		Handler:           meter.Wrap(handler(port, o, isLoopback(l.Addr()) && o.Security.TLS == nil)), // a certificate names its hosts
		ReadHeaderTimeout: o.HeaderTimeout,
		ReadTimeout:       o.ReadTimeout,
		WriteTimeout:      o.WriteTimeout,
		IdleTimeout:       o.IdleTimeout,
		MaxHeaderBytes:    o.MaxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(o.Logger.With("lib", "net/http").Handler(), slog.LevelWarn),
		// The end of the door ends what a request waits for.
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(router.WithConn(ctx, c), visitKey{}, listener.SessionOf(c))
		},
		HTTP2: &nethttp.HTTP2Config{
			MaxConcurrentStreams: connRequests, MaxReadFrameSize: frameBytes, MaxReceiveBufferPerConnection: bodyBytes,
			MaxReceiveBufferPerStream: bodyBytes, WriteByteTimeout: o.WriteTimeout,
		},
	}
	defer allowH2C(s, o)()
	drained := make(chan struct{})
	unhook := context.AfterFunc(ctx, func() {
		defer close(drained)
		drain(s, o.DrainTimeout)
	})
	err := s.Serve(listen(l, o))
	if unhook() { // the listener failed by itself
		drain(s, o.DrainTimeout)
		return fmt.Errorf("serve http on %s: %w", l.Addr(), err)
	}
	<-drained
	return nil
}

// listen bounds the connections of l.
func listen(l net.Listener, o Options) net.Listener {
	l = listener.Limit(l, listener.Limits{
		Security: o.Security, Connections: o.MaxConnections, Full: func(net.Conn) { o.Observer.Refused() }, Sessions: "http",
	})
	if !o.Security.Enabled() {
		return l
	}
	return shakeHands(l, o.Security)
}

// drain lets answers in flight finish, and cuts those that take too long.
func drain(s *nethttp.Server, patience time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		_ = s.Close()
	}
}

// isLoopback reports whether only this machine reaches a listener. Listeners that are no TCP, as in tests,
// count as such.
func isLoopback(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return !ok || tcp.IP.IsLoopback()
}
