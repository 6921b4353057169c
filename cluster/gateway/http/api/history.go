package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/access"
)

// showHistory responds with the last hour of the cluster, or of one thing in it.
func (c call) showHistory() error {
	kind, name := c.query.Get("kind"), c.query.Get("name")
	kinds := []string{live.OfCluster, live.OfNode, live.OfTopic, live.OfGroup, live.OfApp, live.OfConnector}
	if !slices.Contains(kinds, kind) {
		return invalid("there is no history of kind %.40q", kind).WithHint("kind is one of %s", strings.Join(kinds, ", "))
	}
	if (kind == live.OfCluster) != (name == "") {
		return invalid("each kind but cluster takes a name").WithHint("kind=cluster, or kind=topic&name=orders")
	}
	if err := c.authorizeHistory(kind, name); err != nil {
		return err
	}
	series, err := c.Source.History(c.Context(), kind, name)
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, series)
}

// authorizeHistory admits the viewers of the live feed, which has the same figures, and others to what they may describe.
func (c call) authorizeHistory(kind, name string) error {
	switch {
	case c.Port.Operations(c.Who, theCluster).Has(access.Describe):
		return nil
	case kind == live.OfTopic:
		return c.Port.Authorize(c.Who, access.Describe, access.Resource{Kind: access.Topic, Name: name})
	case kind == live.OfApp:
		return c.Port.Authorize(c.Who, access.Describe, application(name))
	case kind == live.OfGroup:
		if err := c.Port.Authorize(c.Who, access.Describe, access.Resource{Kind: access.Group, Name: name}); err != nil {
			return err
		}
		lags, err := c.Source.Lags(c.Context(), name)
		// The series are sums over the group's topics. The error must not name one that the caller may not describe.
		if err != nil || lags.Unlisted == 0 && !slices.ContainsFunc(lags.Rows, func(row live.LagsRow) bool {
			return !c.Port.Operations(c.Who, access.Resource{Kind: access.Topic, Name: row.Topic}).Has(access.Describe)
		}) {
			return err
		}
	}
	return c.Need(access.Describe)
}
