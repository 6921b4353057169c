package rest

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/registry"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

// patience bounds a request. It is shorter than the time that the HTTP door gives an answer.
const patience = 10 * time.Second

const (
	contentType = "application/vnd.schemaregistry.v1+json"
	jsonType    = router.JSONType
)

// Options is what the routes work with.
type Options struct {
	// Gate lets requests in.
	Gate *router.Gate
	// Behind returns what is asked; nil while the member starts. Without it there are no routes of a registry.
	Behind func() (broker.Access, *registry.Registry)
	// Note is told of changes by those who have logged in. It must not block.
	Note func(audit.Event)
	// SQL adds its routes; nil adds none.
	SQL *SQL
	// Connect adds its routes; nil adds none.
	Connect *Connect
}

type door struct{ o Options }

// call is one request that was let in.
type call struct {
	*http.Request
	*router.Guest
	d        *door
	rules    broker.Access
	registry *registry.Registry
}

// Mount adds the routes to a mux.
func Mount(mux *http.ServeMux, o Options) {
	d := &door{o: o}
	if o.SQL != nil {
		d.mountSQL(mux)
	}
	if o.Connect != nil {
		d.mountConnect(mux)
	}
	if o.Behind == nil {
		return
	}
	for pattern, answer := range registryRoutes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			v, err := d.serve(w, r, answer)
			respond(w, v, err)
		})
	}
}

var errStarting = schema.Refuse(schema.Starting, "the member is starting; try again in a moment, /readyz says how far it is")

func (d *door) admit(w http.ResponseWriter, r *http.Request) (*call, error) {
	guest, err := d.o.Gate.Admit(w, r)
	if errors.Is(err, router.ErrOtherOrigin) {
		err = schema.Refuse(schema.Denied, "%v", err)
	}
	return &call{Request: r, Guest: guest, d: d}, err
}

func (d *door) serve(w http.ResponseWriter, r *http.Request, answer func(*call) (any, error)) (any, error) {
	c, err := d.admit(w, r)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	c.Request = r.WithContext(ctx)
	if c.rules, c.registry = d.o.Behind(); c.registry == nil {
		return nil, errStarting
	}
	defer c.ReleaseAll()
	return answer(c)
}

// text is an answer that is sent as it is.
type text string

func respond(w http.ResponseWriter, v any, err error) {
	w.Header().Set("Content-Type", contentType)
	if err != nil {
		refusal := refusalOf(err)
		if refusal.Code == schema.NoLogin {
			router.AskForLogin(w)
		}
		w.WriteHeader(refusal.Code.Status())
		v = refusal
	}
	if t, ok := v.(text); ok {
		_, _ = w.Write([]byte(t)) // the client has gone
		return
	}
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // likewise
}

func refusalOf(err error) *schema.Error {
	if refusal, ok := errors.AsType[*schema.Error](err); ok {
		return refusal
	}
	switch code := fault.CodeOf(err); {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), code == fault.RequestTimedOut:
		return &schema.Error{Code: schema.TimedOut, Message: "the topic " + registry.Topic + " has not answered in time, and a change " +
			"may have been made; ask again, and see `millstream cluster health`: " + err.Error()}
	case code == fault.AuthenticationFailed:
		return &schema.Error{Code: schema.NoLogin, Message: err.Error()}
	case code == fault.LoginUnavailable:
		return &schema.Error{Code: schema.Starting, Message: err.Error()}
	case code.Denied():
		return &schema.Error{Code: schema.Denied, Message: err.Error()}
	}
	return &schema.Error{Code: schema.LogFailed, Message: err.Error()}
}
