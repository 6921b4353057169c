package router

import (
	"cmp"
	"context"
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
	// OpenAPI is the part of the document that describes them; nil if the part of another set does.
	OpenAPI []byte
	// Refuse answers with an error in a form of the set's own, by Call.JSON; nil is this package's. Refusal helps with it. It is
	// not called once the head is sent.
	Refuse func(*Call, error)
	// Patience is when the context of a call ends; zero is DefaultPatience.
	Patience time.Duration
}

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
	d.sets = append(d.sets, s)
	for pattern, route := range s.Routes {
		d.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, s, route) })
	}
}

func (d *Router) serve(w http.ResponseWriter, r *http.Request, s Set, route Route) {
	c := &Call{Request: r, Writer: w, d: d, unhurried: r, patience: cmp.Or(s.Patience, DefaultPatience), giveUp: func() {}}
	defer c.release()
	err := d.admit(c)
	if err == nil {
		c.beginPatience()
		err = route(c)
	}
	if err == nil {
		return
	}
	if c.Context().Err() != nil && fault.CodeOf(err) == fault.Unknown {
		err = context.Cause(c.Context())
	}
	if c.stream != nil {
		c.stream.fail(err)
		return
	}
	status, body := Refusal(err)
	if status == http.StatusUnauthorized {
		AskForLogin(w)
	}
	if s.Refuse != nil {
		s.Refuse(c, err)
		return
	}
	_ = c.JSON(status, failure{body})
}

// admit lets a call in, once there is a port.
func (d *Router) admit(c *Call) (err error) {
	if c.Guest, err = d.o.Gate.Admit(c.Writer, c.Request); err != nil {
		return err
	}
	if c.Port = d.o.Port(); c.Port == nil {
		return fault.New(fault.LeaderNotAvailable, "the member is starting").WithHint("try again in a moment, /readyz says how far it is")
	}
	return nil
}
