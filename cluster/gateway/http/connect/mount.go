package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/internal/confluent"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// timeout bounds a request, which may wait for an external system.
	timeout = 90 * time.Second
	// writeGrace is how long a client may take to read a response after that.
	writeGrace = 10 * time.Second
)

// Options is what the routes need. Worker and ClusterID are not called while the node starts.
type Options struct {
	Worker    func() worker.API
	ClusterID func() string
	// Healthy reports whether the node can do its work. It must not block.
	Healthy func() bool
	// Authenticates says that the listener requires authentication. A connection without it then serves one response.
	Authenticates bool
	// Root wraps the handler of the root path, which the console shares. It may be nil.
	Root func(http.Handler) http.Handler
}

// call is one admitted request.
type call struct {
	confluent.Request
	api       worker.API
	clusterID string
}

// reply is a response with a status other than 200. A nil body sends none.
type reply struct {
	status int
	body   any
}

// errorBody is Kafka Connect's error format. Reason is our addition.
type errorBody struct {
	Status  int    `json:"error_code"`
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"`
}

// Mount adds the routes.
func Mount(to *router.Router, o Options) {
	set := router.Set{
		Unlisted: true, Timeout: timeout, WriteGrace: writeGrace, Refuse: refuseWith(router.Challenge), Routes: map[string]router.Route{},
		Middleware: map[string]func(http.Handler) http.Handler{"GET /{$}": o.Root},
	}
	for pattern, handle := range routes {
		set.Routes[pattern] = o.route(handle)
	}
	to.Mount(set)
	o.mountMirrors(to)

	anonymous := router.Anonymous(o.Authenticates)
	to.Mount(router.Set{
		Unlisted: true, Timeout: timeout, WriteGrace: writeGrace, Gate: anonymous, Refuse: refuseWith(challengeWebhook),
		Routes: map[string]router.Route{"POST /connectors/{name}/webhook": o.route((*call).webhook)},
	})
	to.Mount(router.Set{Unlisted: true, Gate: anonymous, WhileStarting: true, Routes: map[string]router.Route{"GET /health": o.health}})
}

// route sends the result of handle: a reply as it says, and anything else as JSON with the status 200.
func (o Options) route(handle func(*call) (any, error)) router.Route {
	return func(c *router.Call) error {
		v, err := handle(&call{confluent.Request{Call: c}, o.Worker(), o.ClusterID()})
		if err != nil {
			return err
		}
		r, ok := v.(reply)
		if !ok {
			r = reply{http.StatusOK, v}
		}
		if r.body == nil {
			c.Writer.WriteHeader(r.status)
			return nil
		}
		return c.JSON(r.status, r.body)
	}
}

func (o Options) health(c *router.Call) error {
	status, word, message := http.StatusOK, "healthy", "the node takes requests"
	if c.Port == nil {
		status, word, message = http.StatusServiceUnavailable, "starting", "the node is starting; /readyz shows its progress"
	} else if !o.Healthy() {
		status, word, message = http.StatusInternalServerError, "unhealthy", "the node cannot do its work; /healthz says why"
	}
	return c.JSON(status, map[string]string{"status": word, "message": message})
}

// webhook passes the body on unchanged, because a signature covers its exact bytes.
func (c *call) webhook() (any, error) {
	body, err := io.ReadAll(c)
	if err != nil && schema.CodeOf(err) == 0 {
		err = fault.New(fault.InvalidRequest, "the body has not arrived: %v", err)
	}
	if err != nil {
		return nil, err
	}
	n, err := c.api.Receive(c.Context(), c.name(), connect.Request{Headers: c.Header, Query: c.URL.Query(), Body: body})
	return map[string]int{"records": n}, err
}

func challengeWebhook(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="webhook"`)
}

// refuseWith returns a Set.Refuse. challenge sets the header WWW-Authenticate of a 401.
func refuseWith(challenge func(http.ResponseWriter)) func(*router.Call, error) {
	return func(c *router.Call, err error) {
		e := errorBodyOf(confluent.FromRouter(err))
		if e.Status == http.StatusUnauthorized {
			challenge(c.Writer)
		}
		_ = c.JSON(e.Status, e)
	}
}

func errorBodyOf(err error) errorBody {
	e := errorBody{Status: http.StatusInternalServerError, Message: err.Error()}
	if refusal, ok := errors.AsType[*fault.Error](err); ok {
		e.Status, e.Reason = refusal.Code.HTTP(), refusal.Code.Reason()
	} else if code := schema.CodeOf(err); code == schema.BodyTooLarge {
		e.Status, e.Message = code.Status(), fmt.Sprintf("the body has more than %d bytes; send less at a time", confluent.MaxBodyBytes)
	} else if code != 0 {
		e.Status = code.Status()
	} else if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		e.Status, e.Reason = fault.RequestTimedOut.HTTP(), fault.RequestTimedOut.Reason()
		e.Message = "the request timed out, and a change may have been made; retry, and see `millstream cluster health`"
	}
	return e
}
