package central

import (
	"context"
	_ "embed"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

//go:embed openapi.json
var openAPI []byte

const (
	maxScrapes  = 4  // answered at the same time
	maxSearches = 16 // for the newest lines, of which each may hold a page of every member; more wait
	// scrapeTime is how long members may take: half of what Prometheus waits by default.
	scrapeTime = 5 * time.Second
)

// Options is what the routes work with.
type Options struct {
	// Logs asks all members, and each answers with Report.
	Logs func(ctx context.Context, request []byte) []fanout.Response
	// Metrics asks all members, and returns what writes their metrics, once.
	Metrics func(context.Context) http.Handler
	// AuditTopic is what one has to be allowed to read for the lines about refusals, which say what its records say.
	AuditTopic string
	Now        func() time.Time
}

// Mount adds the routes.
func Mount(d *router.Router, o Options) {
	var scrapes atomic.Int32
	searches := make(chan struct{}, maxSearches)
	d.Mount(router.Set{OpenAPI: openAPI, Routes: map[string]router.Route{
		"GET /api/v1/logs":     func(c *router.Call) error { return o.logs(c, searches) },
		"GET /metrics/cluster": func(c *router.Call) error { return o.metrics(c, &scrapes) },
	}})
}

func (o Options) metrics(c *router.Call, scrapes *atomic.Int32) error {
	if err := c.Need(access.Describe); err != nil {
		return err
	}
	defer scrapes.Add(-1)
	if scrapes.Add(1) > maxScrapes {
		return fault.New(fault.ThrottlingQuotaExceeded, "this member answers %d scrapes of all members at a time", maxScrapes).
			WithHint("try again in a moment, or ask another member")
	}
	ctx, cancel := context.WithTimeout(c.Context(), scrapeTime)
	defer cancel()
	o.Metrics(ctx).ServeHTTP(c.Writer, c.Request)
	return nil
}
