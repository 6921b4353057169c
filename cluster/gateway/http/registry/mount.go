package registry

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/internal/confluent"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

const contentType = "application/vnd.schemaregistry.v1+json"

// writeGrace is how long a client may take to read a response after the request's timeout.
const writeGrace = 5 * time.Second

// Options is what the routes need beside the port.
type Options struct {
	// Registry returns the schemas. It is not called while the node starts.
	Registry func() *registry.Registry
	// Audit receives the changes of authenticated callers. It must not block.
	Audit func(audit.Event)
}

// call is one admitted request.
type call struct {
	confluent.Request
	registry *registry.Registry
	audit    func(audit.Event)
}

// text is a response that is sent as it is.
type text string

// Mount adds the routes.
func Mount(to *router.Router, o Options) {
	set := router.Set{Unlisted: true, Refuse: refuse, WriteGrace: writeGrace, Routes: map[string]router.Route{}}
	for pattern, handle := range routes {
		set.Routes[pattern] = func(c *router.Call) error {
			v, err := handle(&call{confluent.Request{Call: c}, o.Registry(), o.Audit})
			if err != nil {
				return err
			}
			c.Writer.Header().Set("Content-Type", contentType)
			if t, ok := v.(text); ok {
				_, _ = c.Writer.Write([]byte(t)) // fails only if the client has disconnected
				return nil
			}
			return c.JSON(http.StatusOK, v)
		}
	}
	to.Mount(set)
}

func refuse(c *router.Call, err error) {
	e := schemaError(confluent.FromRouter(err))
	c.Writer.Header().Set("Content-Type", contentType)
	_ = c.JSON(e.Code.Status(), e)
}

func schemaError(err error) *schema.Error {
	if e, ok := errors.AsType[*schema.Error](err); ok {
		return e
	}
	switch code := fault.CodeOf(err); {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), code == fault.RequestTimedOut:
		return &schema.Error{Code: schema.TimedOut, Message: "the topic " + registry.Topic + " has not responded in time, and a change " +
			"may have been made; retry, and see `millstream cluster health`: " + err.Error()}
	case code == fault.AuthenticationFailed:
		return &schema.Error{Code: schema.NoLogin, Message: err.Error()}
	case code == fault.LoginUnavailable:
		return &schema.Error{Code: schema.Starting, Message: err.Error()}
	case code.Denied():
		return &schema.Error{Code: schema.Denied, Message: err.Error()}
	}
	return &schema.Error{Code: schema.LogFailed, Message: err.Error()}
}
