package backups

import (
	"net/http"

	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/redact"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// hiddenReason replaces an error's text, which may name any topic and the location.
const hiddenReason = "the reason is shown to users with alter on the cluster"

type status struct {
	Configured   bool              `json:"configured"`
	URL          string            `json:"url,omitempty"`
	IntervalMs   int64             `json:"interval_ms"`
	Keep         int               `json:"keep"`
	KeepForMs    int64             `json:"keep_for_ms"`
	LastMs       int64             `json:"last_ms"`
	NextMs       int64             `json:"next_ms"`
	Unresponsive []record.MemberID `json:"unresponsive_nodes"`
	service.Activity
}

func (o Options) status(c *router.Call) error {
	if err := c.Need(access.Describe); err != nil {
		return err
	}
	backups := o.Service()
	config := backups.Config
	s := status{
		Configured: config.URL != "", URL: redact.URL(config.URL), IntervalMs: config.Interval.Milliseconds(),
		Keep: config.Retention.Keep, KeepForMs: config.Retention.KeepFor.Milliseconds(),
	}
	s.Activity, s.Unresponsive = backups.Activity(c.Context())
	last, _ := backups.Status()
	s.LastMs, s.NextMs = max(last.UnixMilli(), -1), max(backups.NextDue().UnixMilli(), -1)
	if !c.Port.Operations(c.Who, access.Resource{Kind: access.Cluster, Name: access.ClusterName}).Has(access.Alter) {
		s.hideDetails()
	}
	return c.JSON(http.StatusOK, s)
}

func (s *status) hideDetails() {
	s.URL = ""
	for i := range s.Failures {
		s.Failures[i].Error = hiddenReason
	}
	for i := range s.Running {
		if p := &s.Running[i].Progress; p.Retry != "" {
			p.Retry = hiddenReason
		}
	}
}

func (o Options) list(c *router.Call) error {
	if err := c.Need(access.Alter); err != nil {
		return err
	}
	all, err := o.Service().List(c.Context())
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"backups": all})
}
