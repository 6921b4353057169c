package http

import (
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"net"
	nethttp "net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2"
)

// openRequests replaces connRequests on a listener without authentication. ksqlDB's clients run all their push queries on one
// connection.
const openRequests = 256

// upgradePaths are ksqlDB's routes. Java's HttpClient offers an upgrade with every request, and other routes gain nothing by it.
var upgradePaths = []string{"/ksql", "/query", "/query-stream", "/close-query", "/inserts-stream", "/info", "/healthcheck"}

// upgrader switches HTTP/1.1 connections to HTTP/2 (RFC 7540, section 3.2). Package net/http only has prior knowledge.
type upgrader struct {
	base *nethttp.Server // has the limits and the handler, and no listener
	h2   *http2.Server   //nolint:staticcheck // its successor cannot upgrade

	ctx   context.Context // its end closes the connections
	end   context.CancelFunc
	conns sync.WaitGroup
}

// allowH2C lets s serve HTTP/2 without TLS. Call stop after s has shut down: it drains the upgraded connections.
//
//nolint:staticcheck // see upgrader.h2
func allowH2C(s *nethttp.Server, o Options) (stop func()) {
	if o.Security.TLS != nil {
		return func() {}
	}
	s.Protocols = new(nethttp.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	if o.Security.Authenticator != nil { // an upgrade would limit a client to connRequests queries
		return func() {}
	}
	s.HTTP2.MaxConcurrentStreams = openRequests
	u := &upgrader{h2: &http2.Server{}, base: &nethttp.Server{
		Handler: s.Handler, ReadTimeout: s.ReadTimeout, WriteTimeout: s.WriteTimeout, IdleTimeout: s.IdleTimeout,
		MaxHeaderBytes: s.MaxHeaderBytes, ErrorLog: s.ErrorLog, HTTP2: s.HTTP2,
	}}
	_ = http2.ConfigureServer(u.base, u.h2) // it only rejects TLS settings
	u.ctx, u.end = context.WithCancel(context.Background())
	s.Handler = u
	return func() {
		defer u.end()
		defer time.AfterFunc(o.DrainTimeout, u.end).Stop()
		drain(u.base, o.DrainTimeout) // sends GOAWAY
		u.conns.Wait()
	}
}

// offeredSettings returns the HTTP/2 settings of a request that is to be upgraded. Its body must be read first, so a request with a
// large or streamed body stays with HTTP/1.1.
func offeredSettings(r *nethttp.Request) (settings []byte, ok bool) {
	offers := r.Header.Values("HTTP2-Settings")
	if len(offers) != 1 || r.Proto != "HTTP/1.1" || r.ContentLength < 0 || r.ContentLength > bodyBytes ||
		!httpguts.HeaderValuesContainsToken(r.Header["Upgrade"], "h2c") ||
		!httpguts.HeaderValuesContainsToken(r.Header["Connection"], "HTTP2-Settings") || !slices.Contains(upgradePaths, r.URL.Path) {
		return nil, false
	}
	const settingBytes = 6
	settings, err := base64.RawURLEncoding.DecodeString(offers[0])
	return settings, err == nil && len(settings)%settingBytes == 0
}

// ServeHTTP implements http.Handler. After an upgrade it blocks until the connection is closed.
func (u *upgrader) ServeHTTP(w nethttp.ResponseWriter, r *nethttp.Request) {
	settings, ok := offeredSettings(r)
	if !ok {
		u.base.Handler.ServeHTTP(w, r)
		return
	}
	u.conns.Add(1)
	defer u.conns.Done()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		nethttp.Error(w, "the body has not arrived", nethttp.StatusBadRequest)
		return
	}
	conn, buffered, err := nethttp.NewResponseController(w).Hijack()
	if err != nil {
		return // the client has disconnected
	}
	hangUp := func() { _ = conn.Close() }
	defer hangUp()
	defer context.AfterFunc(u.ctx, hangUp)()
	_ = conn.SetWriteDeadline(time.Now().Add(u.base.WriteTimeout))
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"); err != nil {
		return
	}
	first := r.Clone(r.Context())
	first.Body, first.Proto, first.ProtoMajor, first.ProtoMinor = io.NopCloser(bytes.NewReader(body)), "HTTP/2.0", 2, 0
	early, _ := buffered.Peek(buffered.Reader.Buffered())
	// With a BaseConfig the connection would belong to a copy of u.base, and get no GOAWAY from it.
	//nolint:staticcheck // see upgrader.h2
	u.h2.ServeConn(resumedConn{conn, io.MultiReader(bytes.NewReader(early), conn)}, &http2.ServeConnOpts{
		Context: r.Context(), Handler: u.base.Handler, UpgradeRequest: first, Settings: settings,
	})
}

// resumedConn is a connection with the bytes that the HTTP/1.1 server had read ahead.
type resumedConn struct {
	net.Conn
	in io.Reader
}

// Read implements net.Conn.
func (c resumedConn) Read(b []byte) (int, error) { return c.in.Read(b) }
