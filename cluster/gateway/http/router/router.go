package router

import (
	"cmp"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// DefaultStreams is the default limit on concurrent streaming responses.
	DefaultStreams = 256
	// DefaultTimeout bounds a request. It is shorter than the HTTP gateway's write timeout.
	DefaultTimeout = 10 * time.Second
)

// Options is what all routes need.
type Options struct {
	// Gate admits requests.
	Gate *Gate
	// Port returns the guarded port; nil while the node starts.
	Port func() broker.Port
	// Pace applies to streaming responses, and Streams is their limit; zero is DefaultStreams.
	Pace    Pace
	Streams int
}

// Route handles one request. An error that it returns becomes the response, or the last line of a streaming response.
type Route func(*Call) error

// Set is routes that belong together.
type Set struct {
	// Routes maps patterns of http.ServeMux, each with its method, to their handlers.
	Routes map[string]Route
	// OpenAPI is the part of the document that describes the routes; nil if the part of another set does.
	OpenAPI []byte
	// Unlisted leaves the routes out of the document, for an API that another project specifies.
	Unlisted bool
	// Refuse sends an error in the set's own format; nil uses this package's. It gets the error as the route returned it: Call.Cause
	// and StatusOf help to translate it. It is not called once a Stream has begun.
	Refuse func(*Call, error)
	// Middleware wraps the handlers of some patterns. It runs before authentication.
	Middleware map[string]func(http.Handler) http.Handler

	// Gate admits the set's requests; nil is the router's.
	Gate *Gate
	// WhileStarting runs the routes also while the node starts. Call.Port is nil then.
	WhileStarting bool

	// Timeout is the timeout of a call's context; zero is DefaultTimeout.
	Timeout time.Duration
	// WriteGrace is how long after that timeout the response may still be written; zero is 30 s.
	WriteGrace time.Duration
	// Streaming gives each call a Call.Out and no timeout. Such calls do not count for Options.Streams: the set bounds them itself.
	Streaming bool
}

// ErrStarting is the error of every route while the node starts.
var ErrStarting = fault.New(fault.LeaderNotAvailable, "the node is starting").WithHint("try again in a moment; /readyz shows its progress")

// Router is where sets are mounted, all before the first request.
type Router struct {
	mux       *http.ServeMux
	o         Options
	sets      []Set
	streams   atomic.Int64
	unmetered *Meter // for requests that have not passed a listener's
}

// New returns a router that adds its routes to mux.
func New(mux *http.ServeMux, o Options) *Router {
	o.Streams = cmp.Or(o.Streams, DefaultStreams)
	return &Router{mux: mux, o: o, unmetered: NewMeter(Limits{})}
}

// Mount adds the routes of a set.
func (d *Router) Mount(s Set) {
	if !s.Unlisted {
		d.sets = append(d.sets, s)
	}
	s.Gate, s.Timeout, s.WriteGrace = cmp.Or(s.Gate, d.o.Gate), cmp.Or(s.Timeout, DefaultTimeout), cmp.Or(s.WriteGrace, defaultStall)
	for pattern, route := range s.Routes {
		var handler http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, &s, route) })
		if wrap := s.Middleware[pattern]; wrap != nil {
			handler = wrap(handler)
		}
		d.mux.Handle(pattern, handler)
	}
}

func (d *Router) serve(w http.ResponseWriter, r *http.Request, s *Set, route Route) {
	t := transferOf(w)
	if t == nil {
		t = d.unmetered.open(w, r)
		defer t.close()
		w = t
	}
	c := &Call{Request: r, Writer: w, transfer: t, d: d, set: s, noDeadline: r, cancel: func() {}}
	if s.Streaming {
		ctx, out := openStreamWriter(w, r, d.o.Pace)
		defer out.close()
		c.Request, c.Out = r.WithContext(ctx), out
	}
	defer c.release()
	err := d.admit(c)
	if err == nil {
		if !s.Streaming {
			c.startTimeout()
		}
		err = route(c)
	}
	if err == nil {
		return
	}
	if c.stream != nil {
		c.stream.fail(c.Cause(err))
		return
	}
	status, body := StatusOf(c.Cause(err))
	if status == http.StatusUnauthorized {
		Challenge(w)
	}
	if s.Refuse != nil {
		s.Refuse(c, err)
		return
	}
	_ = c.JSON(status, failure{body})
}

// admit passes a call through its gate, and gives it the port.
func (d *Router) admit(c *Call) (err error) {
	if c.Caller, err = c.set.Gate.admit(c.Writer, c.Request); err != nil {
		return err
	}
	c.transfer.chargeTo(c.Who)
	c.Port = d.o.Port()
	if c.Port == nil && !c.set.WhileStarting {
		return ErrStarting
	}
	return nil
}
