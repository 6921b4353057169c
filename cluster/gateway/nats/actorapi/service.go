package actorapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
)

const (
	// maxReads bounds the reads of one connection that are in progress. Package calls bounds calls and sends.
	maxReads = 32
	// warningInterval is the least time between two log lines about errors that no client receives.
	warningInterval = 10 * time.Second
)

var busyBackoff = backoff.Policy{Min: time.Millisecond, Max: 50 * time.Millisecond}

// Options are what the service needs. Quotas may be nil; the listener itself charges what clients publish.
type Options struct {
	Actors *calls.Service
	ACLs   calls.Authorizer
	Quotas listener.Quotas
	Logger *slog.Logger
}

type service struct {
	o       Options
	next    router.Service
	open    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	unreported atomic.Int64 // errors without a reply subject
	warnedAt   atomic.Int64 // in Unix nanoseconds
}

// New returns a service that handles the subjects of actors, and passes all others to next.
func New(next router.Service, o Options) router.Service {
	s := &service{o: o, next: next}
	s.open, s.stop = context.WithCancel(context.Background())
	return s
}

// Open implements router.Service.
func (s *service) Open(c router.Client) router.Session {
	return &session{
		Session: s.next.Open(c), s: s, client: c, actors: s.o.Actors.As(c.Who(), s.o.ACLs), reads: make(chan struct{}, maxReads),
	}
}

// Close implements router.Service.
func (s *service) Close() {
	s.stop()
	s.running.Wait()
	s.next.Close()
}

type session struct {
	router.Session
	s      *service
	client router.Client
	actors calls.Session
	reads  chan struct{}
}

// Publish implements router.Session.
func (c *session) Publish(m *nats.Message) bool {
	if !bytes.HasPrefix(m.Subject, []byte(prefix)) {
		return c.Session.Publish(m)
	}
	inbox := bytes.Clone(m.Reply)
	r, err := parseRequest(m)
	if err != nil {
		c.respond(inbox, r.RequestID, nil, err)
		return true
	}
	if r.verb != verbSend {
		owed := func() time.Duration { return c.charge(listener.Use{Fetched: 1}) }
		listener.Throttle(c.client.Gone(), nil, owed(), owed)
	}
	isRead := r.verb == verbState || r.verb == verbTypes
	if isRead {
		c.reads <- struct{}{}
	}
	ctx, cancel := context.WithTimeout(c.s.open, r.timeout)
	finish := c.begin(ctx, r, len(inbox) > 0)
	c.s.running.Go(func() {
		defer cancel()
		payload, err := finish()
		c.respond(inbox, r.RequestID, payload, err)
		if isRead {
			<-c.reads
		}
	})
	return true
}

// begin does the part of a request that must happen in order, and returns the rest.
func (c *session) begin(ctx context.Context, r request, hasInbox bool) (finish func() ([]byte, error)) {
	switch r.verb {
	case verbState:
		return func() ([]byte, error) { return encode(c.actors.ActorState(ctx, r.To)) }
	case verbTypes:
		return func() ([]byte, error) {
			types, err := c.actors.ActorTypes(ctx, r.To.App)
			return encode(map[string][]call.Type{"types": types}, err)
		}
	}
	submit, waitsForReply := c.actors.BeginSend, r.verb == verbCall && hasInbox
	if waitsForReply {
		submit = c.actors.BeginCall
	}
	var pending *calls.Pending
	err := backoff.Retry(ctx, busyBackoff, func() (_ bool, err error) {
		pending, err = submit(ctx, r.Request)
		return !waitsForReply && errors.Is(err, fault.TooManyCalls), err // a publisher gets backpressure, as from a stream
	})
	return func() ([]byte, error) {
		if err != nil {
			return nil, err
		}
		reply, err := pending.Wait(ctx)
		if waitsForReply {
			return reply, err
		}
		return encode(map[string]string{"request_id": r.RequestID}, err)
	}
}

func encode(v any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(v)
}

func (c *session) charge(use listener.Use) time.Duration {
	if quotas := c.s.o.Quotas; quotas != nil && quotas.Any() {
		return quotas.Charge(c.client.Who(), use)
	}
	return 0
}

func (c *session) respond(inbox []byte, requestID string, payload []byte, err error) {
	if len(inbox) == 0 {
		if err != nil {
			c.warn(err)
		}
		return
	}
	var headers []record.Header
	if err != nil {
		headers, payload = describeError(err)
	}
	if requestID != "" {
		headers = append(headers, record.Header{Key: nats.HeaderMsgID, Value: []byte(requestID)})
	}
	response := nats.Message{Payload: payload}
	if headers != nil {
		response.Header = nats.AppendHeader(nil, headers)
	}
	c.charge(listener.Use{Fetched: len(payload), Deferred: true})
	c.client.Send([]router.Outgoing{{To: inbox, Message: response}})
}

func (c *session) warn(err error) {
	total, now, last := c.s.unreported.Add(1), time.Now().UnixNano(), c.s.warnedAt.Load()
	if now-last >= int64(warningInterval) && c.s.warnedAt.CompareAndSwap(last, now) {
		c.s.o.Logger.Warn("nats message for an actor failed, and has no reply subject",
			"remote", c.client.Who().Remote, "total", total, "err", err)
	}
}

// describeError returns the headers of an error, and the body that the HTTP API has for it.
func describeError(err error) ([]record.Header, []byte) {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok {
		f = fault.New(fault.Unknown, "%w", err)
	}
	details := map[string]string{"code": f.Code.Reason(), "message": f.Message, "hint": f.Hint}
	body, _ := json.Marshal(map[string]any{"error": details}) // strings always encode
	oneLine := strings.Join(strings.Fields(fmt.Sprintf("%.500s", f)), " ")
	return []record.Header{
		{Key: "Nats-Service-Error", Value: []byte(oneLine)},
		{Key: "Nats-Service-Error-Code", Value: []byte(strconv.Itoa(f.Code.HTTP()))},
	}, body
}
