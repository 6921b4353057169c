package actorapi

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

//go:embed openapi.json
var openAPI []byte

// requestIDHeader carries the request id, in both directions.
const requestIDHeader = "Idempotency-Key"

// Mount adds the routes. service is not called while the node starts.
func Mount(r *router.Router, service func() *calls.Service) {
	route := func(handle func(request) error, flows ...router.Flow) router.Route {
		return func(c *router.Call) error {
			timeout, err := calls.ParseTimeout(c.URL.Query().Get("timeout"))
			if err != nil {
				return err
			}
			for _, f := range flows {
				if err := c.Throttle(f); err != nil {
					return err
				}
			}
			r := request{Call: c, actors: service().As(c.Who, c.Port)}
			if c.Method == http.MethodPost { // the timeout is for the actor, so it begins after the body
				r.body, r.bodyErr = c.Bytes()
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			c.Request = c.WithContext(ctx)
			return handle(r)
		}
	}
	r.Mount(router.Set{OpenAPI: openAPI, Timeout: call.MaxTimeout, Routes: map[string]router.Route{
		"GET /api/v1/virtual-actors":                         route(request.listTypes),
		"GET /api/v1/virtual-actors/{app}/{type}":            route(request.listActors, router.Fetch),
		"GET /api/v1/virtual-actors/{app}/{type}/{id}":       route(request.readState, router.Fetch),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/call": route(request.call, router.Work, router.Fetch, router.Produce),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/send": route(request.send, router.Work, router.Produce),

		"POST /api/v1/virtual-actors/{app}/{type}/{id}/call/{method}": route(request.call, router.Work, router.Fetch, router.Produce),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/send/{method}": route(request.send, router.Work, router.Produce),

		"GET /api/v1/virtual-actors/{app}/{type}/{id}/description": route(request.describe, router.Fetch),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/retry":      route(control("retry"), router.Work),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/skip":       route(control("skip"), router.Work),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/edit":       route(control("edit"), router.Work, router.Produce),
		"POST /api/v1/virtual-actors/{app}/{type}/{id}/delete":     route(control("delete"), router.Work),
		"POST /api/v1/actor-dead-letters/{app}/resend":             route(request.resend, router.Work),

		"GET /api/v1/blocked-actors/{app}/{type}":        route(request.listBlocked, router.Fetch),
		"POST /api/v1/blocked-actors/{app}/{type}/retry": route(control("retry"), router.Work),
		"POST /api/v1/blocked-actors/{app}/{type}/skip":  route(control("skip"), router.Work),
	}})
}

type request struct {
	*router.Call
	actors  calls.Session
	body    []byte
	bodyErr error
}

func (r request) listTypes() error {
	types, err := r.actors.ActorTypes(r.Context(), r.URL.Query().Get("app"))
	if err != nil {
		return err
	}
	type shownType struct {
		call.Type
		Allowed []string `json:"allowed,omitzero"`
	}
	shown := make([]shownType, len(types))
	for i, t := range types {
		if shown[i].Type = t; r.Flag("allowed") {
			shown[i].Allowed = r.actors.Allowed(t)
		}
	}
	return r.JSON(http.StatusOK, map[string]any{"types": shown})
}

// scan reads the request for a page, and takes the memory for it.
func (r request) scan() (call.Scan, error) {
	query := r.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), "0"))
	if err != nil {
		return call.Scan{}, fault.New(fault.InvalidRequest, "limit=%.40q is not a number", query.Get("limit"))
	}
	if !r.Memory().Take(r.Context().Done(), calls.PageBytes) {
		return call.Scan{}, r.Context().Err()
	}
	return call.Scan{
		App: r.PathValue("app"), Type: r.PathValue("type"), Prefix: query.Get("prefix"), Cursor: query.Get("cursor"), Limit: limit,
	}, nil
}

func (r request) listActors() error {
	scan, err := r.scan()
	if err != nil {
		return err
	}
	page, err := r.actors.ListActors(r.Context(), scan)
	if err != nil {
		return err
	}
	actors, base64 := []call.SnapshotJSON{}, r.Flag("base64")
	for _, a := range page.Actors {
		actors = append(actors, a.JSON(base64))
		r.Count(router.Fetch, len(a.ID)+len(a.State))
	}
	return r.JSON(http.StatusOK, map[string]any{"actors": actors, "cursor": page.Next})
}

func (r request) readState() error {
	snapshot, err := r.actors.ActorState(r.Context(), r.address())
	if err != nil {
		return err
	}
	r.Count(router.Fetch, len(snapshot.ID)+len(snapshot.State))
	return r.JSON(http.StatusOK, snapshot.JSON(r.Flag("base64")))
}

func (r request) call() error {
	message, err := r.message()
	if err != nil {
		return err
	}
	reply, err := r.await(r.actors.BeginCall(r.Context(), message))
	if err != nil {
		return err
	}
	if len(reply) == 0 {
		return r.Done()
	}
	contentType := "application/octet-stream"
	if json.Valid(reply) {
		contentType = router.JSONType
	}
	r.Count(router.Fetch, len(reply))
	r.Writer.Header().Set("Content-Type", contentType)
	r.Writer.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = r.Writer.Write(reply) // a client that has disconnected retries with its request id
	return nil
}

func (r request) send() error {
	message, err := r.message()
	if err != nil {
		return err
	}
	if _, err := r.await(r.actors.BeginSend(r.Context(), message)); err != nil {
		return err
	}
	return r.JSON(http.StatusAccepted, map[string]string{"request_id": message.RequestID})
}

// await waits for the outcome of a call or a send that has begun, unless that failed.
func (r request) await(p *calls.Pending, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	r.CountWork(p.Busy())
	return p.Wait(r.Context())
}

// address takes the id from the query if the path has "-" in its place. Clients and proxies rewrite segments such as "..".
func (r request) address() call.Address {
	a := call.Address{App: r.PathValue("app"), Type: r.PathValue("type"), ID: r.PathValue("id")}
	if query := r.URL.Query(); a.ID == "-" && query.Has("id") {
		a.ID = query.Get("id")
	}
	return a
}

// message puts the request id into the response, which may be an error.
func (r request) message() (call.Request, error) {
	id := cmp.Or(r.Header.Get(requestIDHeader), call.NewRequestID())
	if err := call.CheckRequestID(id); err != nil {
		return call.Request{}, err
	}
	r.Writer.Header().Set(requestIDHeader, id)
	if r.URL.Query().Has("method") { // a node of release 0.3.0 would ignore it
		return call.Request{}, fault.New(fault.InvalidRequest, "a method is not named in the query").
			WithHint("put it at the end of the path, as in …/call/deposit")
	}
	r.ReleaseAll() // the service bounds what waits, so a slow actor does not take the memory budget of other routes
	return call.Request{To: r.address(), Method: r.PathValue("method"), Message: r.body, RequestID: id}, r.bodyErr
}
