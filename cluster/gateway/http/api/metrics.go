package api

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxScrapes = 4 // served at the same time
	// scrapeTime is how long nodes may take: half of Prometheus's default scrape timeout.
	scrapeTime = 5 * time.Second
)

func (r *routes) metrics(c *router.Call) error {
	if err := c.Need(access.Describe); err != nil {
		return err
	}
	defer r.scrapes.Add(-1)
	if r.scrapes.Add(1) > maxScrapes {
		return fault.New(fault.ThrottlingQuotaExceeded, "this node serves at most %d cluster-wide scrapes at a time", maxScrapes).
			WithHint("retry in a moment, or use another node")
	}
	ctx, cancel := context.WithTimeout(c.Context(), scrapeTime)
	defer cancel()
	r.Metrics(ctx).ServeHTTP(c.Writer, c.Request)
	return nil
}
