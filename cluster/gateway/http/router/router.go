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
	// DefaultStreams is how many answers may go on at one time.
	DefaultStreams = 256
	// DefaultPatience bounds a request. It is shorter than the time that the HTTP door gives an answer.
	DefaultPatience = 10 * time.Second
)

// Options is what all routes work with.
type Options struct {
	// Gate lets requests in.
	Gate *Gate
	// Port returns the guarded port; nil while the member starts.
	Port func() broker.Port
	// Pace is that of answers that go on, and Streams how many there may be; zero is DefaultStreams.
	Pace    Pace
	Streams int
}

// Route answers one request. The error that it returns becomes the answer, or the last line of one that goes on.
type Route func(*Call) error

// Set is routes that belong together.
type Set struct {
	// Routes are by the patterns of http.ServeMux, each with its method.
	Routes map[string]Route
	// OpenAPI is the part of the document that describes the routes; nil if the part of another set does.
	OpenAPI []byte
	// Unlisted leaves the routes out of the document, for an API that another project specifies.
	Unlisted bool
	// Refuse sends an error in the set's own format; nil uses this package's. It gets the error as the route returned it: Call.Cause
	// and Refusal help to translate it. It is not called once a Stream has begun.
	Refuse func(*Call, error)
	// Middleware wraps the handlers of some patterns. It runs before authentication.
	Middleware map[string]func(http.Handler) http.Handler

	// Gate admits the set's requests, with its own memory budget; nil is the router's.
	Gate *Gate
	// WhileStarting runs the routes also while the node starts. Call.Port is nil then.
	WhileStarting bool

	// Patience is the timeout of a call's context; zero is DefaultPatience.
	Patience time.Duration
	// WriteGrace is how long after that timeout the response may still be written; zero is 30 s.
	WriteGrace time.Duration
	// Streaming gives each call a Call.Out and no timeout. Such calls do not count for Options.Streams: the set bounds them itself.
	Streaming bool
}

// ErrStarting is the error of every route while the node starts.
var ErrStarting = fault.New(fault.LeaderNotAvailable, "the member is starting").WithHint("try again in a moment, /readyz says how far it is")

// Router is where sets are mounted, all before the first request.
type Router struct {
	mux     *http.ServeMux
	o       Options
	sets    []Set
	streams atomic.Int64
}

// New makes a door that adds routes to mux.
func New(mux *http.ServeMux, o Options) *Router {
	o.Streams = cmp.Or(o.Streams, DefaultStreams)
	return &Router{mux: mux, o: o}
}

// Mount adds the routes of a set.
func (d *Router) Mount(s Set) {
	if !s.Unlisted {
		d.sets = append(d.sets, s)
	}
	s.Gate, s.Patience, s.WriteGrace = cmp.Or(s.Gate, d.o.Gate), cmp.Or(s.Patience, DefaultPatience), cmp.Or(s.WriteGrace, defaultStall)
	for pattern, route := range s.Routes {
		var handler http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, &s, route) })
		if wrap := s.Middleware[pattern]; wrap != nil {
			handler = wrap(handler)
		}
		d.mux.Handle(pattern, handler)
	}
}

func (d *Router) serve(w http.ResponseWriter, r *http.Request, s *Set, route Route) {
	c := &Call{Request: r, Writer: w, d: d, set: s, unhurried: r, giveUp: func() {}}
	if s.Streaming {
		ctx, out := openStreamWriter(w, r, d.o.Pace)
		defer out.close()
		c.Request, c.Out = r.WithContext(ctx), out
	}
	defer c.release()
	err := d.admit(c)
	if err == nil {
		if !s.Streaming {
			c.beginPatience()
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
	status, body := Refusal(c.Cause(err))
	if status == http.StatusUnauthorized {
		AskForLogin(w)
	}
	if s.Refuse != nil {
		s.Refuse(c, err)
		return
	}
	_ = c.JSON(status, failure{body})
}

// admit passes a call through its gate, and gives it the port.
func (d *Router) admit(c *Call) (err error) {
	if c.Guest, err = c.set.Gate.admit(c.Writer, c.Request); err != nil {
		return err
	}
	c.Port = d.o.Port()
	if c.Port == nil && !c.set.WhileStarting {
		return ErrStarting
	}
	return nil
}
