package insight

import (
	"context"
	_ "embed"
	"time"

	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/record"
)

//go:embed openapi.json
var openAPI []byte

// Options is what the routes work with. All have to be set.
type Options struct {
	// Ask asks all members, and looks at no rights. It blocks until each has answered, or ctx ends.
	Ask func(ctx context.Context, q trace.Question) []Answer
	Now func() time.Time
}

// Answer is what one member has told, or why it has not.
type Answer struct {
	Member record.MemberID
	Apps   []trace.Told
	Err    error
}

// Routes returns the routes with their description.
func Routes(o Options) router.Set {
	return router.Set{OpenAPI: openAPI, Routes: map[string]router.Route{
		"GET /api/v1/apps/{app}/graph":                                             graph,
		"POST /api/v1/topics/{topic}/trace":                                        o.switchOn,
		"GET /api/v1/topics/{topic}/trace":                                         o.list,
		"GET /api/v1/topics/{topic}/partitions/{partition}/records/{offset}/trace": o.follow,
	}}
}

// memberTime is how long a member may take for what it has in memory.
const memberTime = 2 * time.Second

func (o Options) ask(c *router.Call, q trace.Question) []Answer {
	if len(q.Apps) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), memberTime)
	defer cancel()
	return o.Ask(ctx, q)
}
