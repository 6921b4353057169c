package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/access"
)

// Source provides the metrics of the live feed. It checks no ACLs, and is called only when the node is ready.
type Source interface {
	// Watch begins a series of samples. It does not block.
	Watch() Watch
	// Lags returns the lag history of a group, which the caller owns. Errors: fault.GroupIDNotFound, that of ctx.
	Lags(ctx context.Context, group string) (live.Lags, error)
	// History returns the last hour of a name of one of live's kinds, which the caller owns. Error: that of ctx.
	History(ctx context.Context, kind, name string) (live.Series, error)
	// Actors lists the actors of all nodes, ascending by node; read-only. Error: that of ctx.
	Actors(ctx context.Context) ([]live.Actors, error)
}

// Watch is a series of samples, for one goroutine.
type Watch = live.Watch

func (r *routes) live(c *router.Call) error {
	may := func() error { return c.Need(access.Describe) }
	if err := may(); err != nil {
		return err
	}
	s, err := r.hub.join()
	if err != nil {
		return err
	}
	defer r.hub.leave()
	if c.Accepts(router.JSONType) && !c.Accepts(router.EventsType) {
		f, err := s.after(c.Context(), 1) // the first sample has no rates
		if err != nil {
			return err
		}
		c.Writer.Header().Set("Content-Type", router.JSONType)
		_, _ = c.Writer.Write(append(slices.Clip(f.document()), '\n')) // the client has disconnected
		return nil
	}
	out, err := c.Stream(router.EventsType)
	if err != nil {
		return err
	}
	return s.play(c.Context(), may, out.Send)
}

// lagHistory needs the same ACLs as committed offsets: Describe on the group, and on each topic that it shows.
func (r *routes) lagHistory(c *router.Call) error {
	name := c.PathValue("group")
	if err := c.Port.Authorize(c.Who, access.Describe, access.Resource{Kind: access.Group, Name: name}); err != nil {
		return err
	}
	lags, err := r.Source.Lags(c.Context(), name)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	lags.Rows = slices.DeleteFunc(lags.Rows, func(row live.LagsRow) bool {
		if _, known := seen[row.Topic]; !known {
			seen[row.Topic] = c.Port.Operations(c.Who, access.Resource{Kind: access.Topic, Name: row.Topic}).Has(access.Describe)
		}
		return !seen[row.Topic]
	})
	return c.JSON(http.StatusOK, lags)
}

func (r *routes) actors(c *router.Call) error {
	if err := c.Need(access.Describe); err != nil {
		return err
	}
	all, err := r.Source.Actors(c.Context())
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, struct {
		Members []live.Actors `json:"members"`
	}{all})
}
