package connect

import (
	_ "embed"
	"net/http"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/fault"
)

//go:embed mirrors_openapi.json
var mirrorsOpenAPI []byte

// MirrorsPath is the path below which the routes of mirrors are.
const MirrorsPath = "/api/v1/mirrors"

// MirrorLine is the last line of the response to a plan, a verification or a promotion.
type MirrorLine struct {
	mirror.Result
	Error *router.Error `json:"error,omitempty"`
}

// mirrorCall is an admitted request about mirrors.
type mirrorCall struct {
	*router.Call
	mirrors worker.Mirrors
}

// mountMirrors adds what a mirror has beyond the routes of any connector. These routes follow the node's own API, not Kafka Connect's.
func (o Options) mountMirrors(to *router.Router) {
	route := func(handle func(mirrorCall) error) router.Route {
		return func(c *router.Call) error {
			w, ok := o.Worker().(*worker.Worker)
			if !ok {
				return fault.New(fault.InvalidRequest, "this node takes no requests for mirrors")
			}
			return handle(mirrorCall{c, worker.MirrorsOf(w)})
		}
	}
	to.Mount(router.Set{OpenAPI: mirrorsOpenAPI, Timeout: timeout, WriteGrace: writeGrace, Routes: map[string]router.Route{
		"GET " + MirrorsPath:                      route(mirrorCall.list),
		"GET " + MirrorsPath + "/{name}":          route(mirrorCall.status),
		"POST " + MirrorsPath + "/{name}/plan":    route(mirrorCall.plan),
		"POST " + MirrorsPath + "/{name}/verify":  route(mirrorCall.verify),
		"POST " + MirrorsPath + "/{name}/promote": route(mirrorCall.promote),
	}})
}

func (c mirrorCall) list() error {
	all, err := nonNil(c.mirrors.List(c.Context(), c.Who))
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"mirrors": all})
}

func (c mirrorCall) status() error {
	s, err := c.mirrors.Status(c.Context(), c.Who, c.PathValue("name"))
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, s)
}

func (c mirrorCall) plan() error {
	var body struct {
		Config map[string]router.Word `json:"config"`
	}
	if err := c.Decode(&body, `{"config":{"bootstrap.servers":"kafka:9092"}}`); err != nil {
		return err
	}
	config := make(map[string]string, len(body.Config))
	for key, v := range body.Config {
		config[key] = string(v)
	}
	return c.await(c.mirrors.Plan(c.Context(), c.Who, c.PathValue("name"), config))
}

func (c mirrorCall) verify() error {
	var body struct {
		Topics router.List[string] `json:"topics"`
	}
	if err := c.Decode(&body, `{"topics":["orders"]}`); err != nil {
		return err
	}
	return c.await(c.mirrors.Verify(c.Context(), c.Who, c.PathValue("name"), body.Topics))
}

// promote rejects unknown keys and an empty list, because either would select all topics.
func (c mirrorCall) promote() error {
	var body struct {
		mirror.Promote
		Topics router.List[string] `json:"topics"`
	}
	if err := c.Decode(&body, `{"topics":["orders"],"reverse":true}`); err != nil {
		return err
	}
	if body.Topics != nil && len(body.Topics) == 0 {
		return fault.New(fault.InvalidRequest, "topics is empty").WithHint("leave it out to promote all topics")
	}
	body.Promote.Topics = body.Topics
	return c.await(c.mirrors.Promote(c.Context(), c.Who, c.PathValue("name"), body.Promote))
}

// await runs an accepted request in a streaming response, which has keep-alives instead of a timeout, and ends with its client.
func (c mirrorCall) await(run worker.MirrorRequest, rejected error) error {
	if rejected != nil {
		return rejected
	}
	out, err := c.Stream(router.LinesType)
	if err != nil {
		return err
	}
	var line MirrorLine
	if line.Result, err = run(c.Context()); err != nil {
		_, e := router.StatusOf(err)
		line.Error = &e
	}
	return out.Add("", line)
}
