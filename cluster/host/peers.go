package host

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	apphost "github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Copies query each other by HTTP POST, with JSON requests and responses.
const (
	rowPath  = "/v1/row"
	pagePath = "/v1/page"
)

// The limits of those queries.
const (
	maxRequestBytes  = 1 << 20
	maxResponseBytes = 128 << 20 // a page has one row at least, whatever its size
	maxRequests      = 64        // concurrent requests; more wait
	maxConnections   = 4096      // open connections; more wait, so that the program does not run out of file descriptors
	peerTime         = 10 * time.Second
	peerIdle         = time.Minute
)

// peerRequest is a request that names its target copy, because another program may have that address by now.
type peerRequest[Q any] struct {
	To    record.MemberID
	Query Q
}

// peerResponse is a response, with either Answered or a Refusal. A response from another program has neither.
type peerResponse[A any] struct {
	Answered bool
	Answer   A
	Refusal  *fault.Words
}

// peers is the client and the server for interactive queries between copies.
type peers struct {
	client   *http.Transport
	listener net.Listener // nil: this copy serves no queries
	address  string       // the advertised address of the listener
	log      *slog.Logger
	server   *http.Server

	turns   chan struct{} // a semaphore for the requests being handled
	serving sync.WaitGroup
}

// listen opens the listener, if one is configured.
func listen(c Config, connections int) (*peers, error) {
	p := &peers{
		client: &http.Transport{MaxIdleConnsPerHost: maxRequests, IdleConnTimeout: peerIdle / 2, DisableCompression: true},
		log:    c.Logger, turns: make(chan struct{}, maxRequests),
	}
	if c.Listen == "" {
		return p, nil
	}
	l, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return nil, fault.New(fault.InvalidConfig, "host.Config.Listen: %w", err).WithHint("give each copy a port of its own, or port 0")
	}
	at := l.Addr().(*net.TCPAddr)
	name := at.IP.String()
	if machine, err := os.Hostname(); err == nil && at.IP.IsUnspecified() {
		name = machine
	}
	p.listener, p.address = netutil.LimitListener(l, connections), cmp.Or(c.Advertise, net.JoinHostPort(name, strconv.Itoa(at.Port)))
	return p, nil
}

// serve starts serving queries for the local tasks. It never forwards a request.
func (p *peers) serve(closing context.Context, self record.MemberID, apps *apphost.Host) {
	if p.listener == nil {
		return
	}
	mux := http.NewServeMux()
	mux.Handle("POST "+rowPath, handlerFor(p.turns, self, apps.QueryRow))
	mux.Handle("POST "+pagePath, handlerFor(p.turns, self, apps.QueryPage))
	p.server = &http.Server{
		Handler: mux, ReadTimeout: peerTime, WriteTimeout: 2 * peerTime, IdleTimeout: peerIdle, MaxHeaderBytes: 8 << 10,
		BaseContext: func(net.Listener) context.Context { return closing },
		ErrorLog:    slog.NewLogLogger(p.log.Handler(), slog.LevelWarn),
	}
	p.serving.Go(func() {
		if err := p.server.Serve(p.listener); err != http.ErrServerClosed {
			p.log.Error("queries of other copies are not answered any more", "err", err)
		}
	})
}

func handlerFor[Q, A any](
	turns chan struct{}, self record.MemberID, read func(context.Context, caller.Who, Q) (A, error),
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
		case <-r.Context().Done():
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var q peerRequest[Q]
		var a peerResponse[A]
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&q)
		switch {
		case err != nil:
			err = fault.New(fault.InvalidRequest, "the request cannot be read: %w", err)
		case q.To != self:
			err = fault.New(fault.Unreachable, "another copy answers there")
		default:
			a.Answer, err = read(r.Context(), caller.Who{Remote: r.RemoteAddr}, q.Query)
		}
		if err != nil && r.Context().Err() != nil {
			err = fault.New(fault.Closing, "it is being closed")
		}
		w.Header().Set("Content-Type", "application/json")
		a.Answered = err == nil
		if !a.Answered {
			a.Refusal = new(fault.WordsOf(err))
			w.WriteHeader(fault.CodeOf(err).HTTP())
		}
		_ = json.NewEncoder(w).Encode(a) // the client has disconnected
	}
}

// askPeer sends a query to the copy that has its task.
func askPeer[A, Q any](ctx context.Context, p *peers, at place, path string, q Q) (A, error) {
	var a peerResponse[A]
	if at.address == "" {
		return a.Answer, fault.New(fault.InvalidConfig, "task %s lives at copy %d, which answers no queries", at.task, at.member).
			WithHint("set Config.Listen in every copy, and Config.Advertise where the others reach it by another address")
	}
	err := p.post(ctx, "http://"+at.address+path, peerRequest[Q]{at.member, q}, &a)
	switch {
	case err != nil:
	case a.Refusal != nil:
		err = a.Refusal.Err()
	case !a.Answered:
		err = fault.New(fault.Unreachable, "another program answers there")
	}
	switch code := fault.CodeOf(err); {
	case err != nil && ctx.Err() != nil:
		err = ctx.Err()
	case code == fault.Unreachable, code == fault.UnknownApp, code == fault.Closing:
		err = fault.New(fault.TaskNotRunning, "task %s lives at copy %d, which does not answer for it at %s: %v", at.task, at.member,
			at.address, err).WithHint("ask again in a moment; if that copy runs, see to its Config.Advertise")
	}
	return a.Answer, err
}

func (p *peers) post(ctx context.Context, url string, payload, into any) error {
	ctx, cancel := context.WithTimeout(ctx, peerTime)
	defer cancel()
	body, err := json.Marshal(payload)
	if err != nil {
		return fmt.Errorf("encode a query: %w", err)
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return fault.New(fault.Unreachable, "%w", err)
	}
	q.Header["Idempotency-Key"] = nil // lets net/http retry if an idle connection was closed at that moment
	a, err := p.client.RoundTrip(q)
	if err != nil {
		return fault.New(fault.Unreachable, "%w", err)
	}
	defer func() { _ = a.Body.Close() }()
	if body, err = io.ReadAll(io.LimitReader(a.Body, maxResponseBytes)); err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return fault.New(fault.Unreachable, "its response (%s) cannot be read: %w", a.Status, err)
	}
	return nil
}

// close returns when no request is reading state any more.
func (p *peers) close() {
	switch {
	case p.server != nil:
		_ = p.server.Close()
		p.serving.Wait()
		for range maxRequests {
			p.turns <- struct{}{}
		}
	case p.listener != nil:
		_ = p.listener.Close()
	}
	p.client.CloseIdleConnections()
}
