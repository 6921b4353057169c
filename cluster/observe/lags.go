package observe

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
)

// maxLags bounds the groups that have series on one node. Further ones share a series.
const maxLags = 2048

// Lag is the consumer lag of a group that this node coordinates.
type Lag struct {
	Group   string // valid UTF-8
	App     bool   // the group is that of an application on the cluster's nodes
	Kind    string // classic, consumer or share; empty for a sum of groups
	Members int64
	Records int64
	Seconds float64
}

// The metrics of groups, on the node that coordinates them.
var (
	groupInfo    = describe("millstream_group_info", "Always 1; kind is classic, consumer or share.", "group", "kind")
	groupMembers = describe("millstream_group_members", "Consumers in a group.", "group")
	groupLag     = describe("millstream_group_lag_records",
		"Offsets from a group's committed offsets to the ends; for a share group, the records that are not done.", "group")
	groupLagSeconds = describe("millstream_group_lag_seconds", lagSecondsHelp, "group")
	appLagSeconds   = describe("millstream_app_lag_seconds", lagSecondsHelp, "app")

	lagMetrics = []*prometheus.Desc{groupInfo, groupMembers, groupLag, groupLagSeconds, appmetrics.Lag, appLagSeconds}
)

func (s sink) lags(all []Lag) {
	rest := Lag{Group: otherValue}
	for i, l := range all {
		if i < maxLags && l.Group != otherValue {
			s.lag(l)
		} else {
			rest.Members, rest.Records, rest.Seconds = rest.Members+l.Members, rest.Records+l.Records, max(rest.Seconds, l.Seconds)
		}
	}
	if rest != (Lag{Group: otherValue}) {
		s.lag(rest)
	}
}

func (s sink) lag(l Lag) {
	if l.App {
		s.gauge(appmetrics.Lag, float64(l.Records), l.Group)
		s.gauge(appLagSeconds, l.Seconds, l.Group)
		return
	}
	if l.Kind != "" {
		s.gauge(groupInfo, 1, l.Group, l.Kind)
	}
	s.gauge(groupMembers, float64(l.Members), l.Group)
	s.gauge(groupLag, float64(l.Records), l.Group)
	s.gauge(groupLagSeconds, l.Seconds, l.Group)
}

const lagSecondsHelp = "Lower bound on the age of the oldest unconsumed record, within 10 s and since the node started. " +
	"A lag of one offset counts as 0, because it may be a transaction marker."
