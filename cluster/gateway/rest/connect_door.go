package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect"
)

// connectPatience bounds a request about connectors, which may wait for another system.
const connectPatience = 90 * time.Second

// Connect is what the routes of connectors work with.
type Connect struct {
	// Behind returns what is asked, and the id of the cluster; nil while the member starts.
	Behind func() (worker.API, string)
	// Healthy reports whether the member can do its work. It must not block.
	Healthy func() bool
	// Authenticator says that the door asks for them. A connection without one is good for one answer then.
	Authenticator bool
	// Front stands before the handler of the root, which is not Connect's alone. Nil: nothing does.
	Front func(http.Handler) http.Handler
}

// connectCall is one request about connectors that was let in.
type connectCall struct {
	*call
	api       worker.API
	clusterID string
	header    http.Header // of the answer
}

// reply is an answer with another status than 200. A nil body is none.
type reply struct {
	status int
	body   any
}

// connectError is the body of a refusal. Kafka Connect has no reason.
type connectError struct {
	Status  int    `json:"error_code"`
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"`
}

func (d *door) mountConnect(mux *http.ServeMux) {
	for pattern, answer := range connectRoutes {
		var handler http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			v, err := d.serveConnect(w, r, answer)
			if err != nil {
				v = connectRefusal(w, err, router.AskForLogin)
			}
			sendConnect(w, v)
		})
		if pattern == "GET /{$}" && d.o.Connect.Front != nil {
			handler = d.o.Connect.Front(handler)
		}
		mux.Handle(pattern, handler)
	}
	// Strangers fill a bound of their own, and leave room for the bodies of those who have logged in.
	strangers := &door{o: d.o}
	strangers.o.Gate = &router.Gate{Who: func(w http.ResponseWriter, _ *http.Request) (broker.Who, error) {
		d.o.Connect.withoutLogin(w)
		return broker.Who{}, nil
	}}
	mux.HandleFunc("POST /connectors/{name}/webhook", func(w http.ResponseWriter, r *http.Request) {
		v, err := strangers.serveConnect(w, r, (*connectCall).webhook)
		if err != nil {
			v = connectRefusal(w, err, askForSecret)
		}
		sendConnect(w, v)
	})
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) {
		d.o.Connect.withoutLogin(w)
		sendConnect(w, d.o.Connect.health())
	})
}

func (d *door) serveConnect(w http.ResponseWriter, r *http.Request, answer func(*connectCall) (any, error)) (_ any, err error) {
	c := &connectCall{header: w.Header()}
	if c.call, err = d.admit(w, r); err != nil {
		return nil, err
	}
	if c.api, c.clusterID = d.o.Connect.Behind(); c.api == nil {
		return nil, errStarting
	}
	ctx, cancel := context.WithTimeout(r.Context(), connectPatience)
	defer cancel()
	c.Request = r.WithContext(ctx)
	// A connection that takes no deadline is closed, which the answer finds out.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(connectPatience + patience))
	defer c.ReleaseAll()
	return answer(c)
}

// withoutLogin ends a connection that would only wait in the lobby.
func (c *Connect) withoutLogin(w http.ResponseWriter) {
	if c.Authenticator {
		w.Header().Set("Connection", "close")
	}
}

func (c *Connect) health() reply {
	status, word, message := http.StatusOK, "healthy", "the member takes requests"
	if api, _ := c.Behind(); api == nil {
		status, word, message = http.StatusServiceUnavailable, "starting", "the member is starting; /readyz says how far it is"
	} else if !c.Healthy() {
		status, word, message = http.StatusInternalServerError, "unhealthy", "the member cannot do its work; /healthz says why"
	}
	return reply{status, map[string]string{"status": word, "message": message}}
}

// webhook takes the body as it is: a signature is over its bytes.
func (c *connectCall) webhook() (any, error) {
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

func askForSecret(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="webhook"`)
}

func sendConnect(w http.ResponseWriter, v any) {
	r, ok := v.(reply)
	if !ok {
		r = reply{http.StatusOK, v}
	}
	if r.body == nil {
		w.WriteHeader(r.status)
		return
	}
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(r.status)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(r.body) // the client has gone
}

// connectRefusal is the answer for an error. ask says how to get in, where that is what is missing.
func connectRefusal(w http.ResponseWriter, err error, ask func(http.ResponseWriter)) reply {
	e := connectError{Status: http.StatusInternalServerError, Message: err.Error()}
	if refusal, ok := errors.AsType[*fault.Error](err); ok {
		e.Status, e.Reason = refusal.Code.HTTP(), refusal.Code.Reason()
	} else if code := schema.CodeOf(err); code == schema.BodyTooLarge {
		e.Status, e.Message = code.Status(), fmt.Sprintf("the body has more than %d bytes; send less at a time", maxBodyBytes)
	} else if code != 0 {
		e.Status = code.Status()
	} else if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		e.Status, e.Reason = fault.RequestTimedOut.HTTP(), fault.RequestTimedOut.Reason()
		e.Message = "there was no answer in time, and a change may have been made; ask again, and see `millstream cluster health`"
	}
	if e.Status == http.StatusUnauthorized {
		ask(w)
	}
	return reply{e.Status, e}
}
