package api

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxScrapes = 4 // answered at the same time
	// scrapeTime is how long members may take: half of what Prometheus waits by default.
	scrapeTime = 5 * time.Second
)

func (r *routes) metrics(c *router.Call) error {
	if err := c.Need(access.Describe); err != nil {
		return err
	}
	defer r.scrapes.Add(-1)
	if r.scrapes.Add(1) > maxScrapes {
		return fault.New(fault.ThrottlingQuotaExceeded, "this member answers %d scrapes of all members at a time", maxScrapes).
			WithHint("try again in a moment, or ask another member")
	}
	ctx, cancel := context.WithTimeout(c.Context(), scrapeTime)
	defer cancel()
	r.Metrics(ctx).ServeHTTP(c.Writer, c.Request)
	return nil
}
