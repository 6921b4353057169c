package main

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Login is an attempt to log in.
type Login struct {
	User    string `json:"user"`
	Country string `json:"country"`
	Agent   string `json:"agent"`
	Failed  bool   `json:"failed"`
}

// Alert is what a detector has found.
type Alert struct {
	Detector string `json:"detector"`
	Why      string `json:"why"`
	Points   int    `json:"points"`
}

// Risk is the total points of a user's alerts, and the latest alert.
type Risk struct {
	Points int
	Last   Alert
}

// trip is the countries of a user's last two logins.
type trip struct{ From, To string }

// The topics and the state stores. All but Raw have the user as their key.
var (
	Raw    = topology.NewTopic("detectors-raw", serde.String, serde.JSON[Login]())
	Logins = topology.NewTopic("detectors-logins", serde.String, serde.JSON[Login]())
	Alerts = topology.NewTopic("detectors-alerts", serde.String, serde.JSON[Alert]())
	Risks  = topology.NewTopic("detectors-risks", serde.String, serde.JSON[Risk]())

	failures = topology.KV("failures", serde.String, serde.Int64)
	trips    = topology.KV("trips", serde.String, serde.JSON[trip]())
	perUser  = topology.KV("per-user", serde.String, serde.JSON[Risk]())
)

// Upstream does the preprocessing that all detectors share: it drops logins without a user, and rekeys by user.
func Upstream() (*topology.Topology, error) {
	b := topology.NewBuilder("detectors-upstream")
	named := topology.From(b, Raw).Filter(func(_ string, l Login) bool { return l.User != "" })
	topology.SelectKey(named, serde.String, func(_ string, l Login) string { return strings.ToLower(l.User) }).To(Logins)
	return b.Build()
}

// Guessing finds users whose password is being guessed. Version 1 alerts on the third failure; version 2 on every failure from
// the third on, with more points each time. Both count in the same state store.
func Guessing(version int) (*topology.Topology, error) {
	b := topology.NewBuilder("detectors-guessing")
	failed := topology.From(b, Logins).Filter(func(_ string, l Login) bool { return l.Failed })
	counts := failed.GroupByKey().Count(failures).ToStream()
	many := counts.Filter(func(_ string, n int64) bool { return n == 3 || version > 1 && n > 3 })
	topology.MapValues(many, func(n int64) Alert {
		return Alert{fmt.Sprint("guessing v", version), fmt.Sprint(n, " failures"), 10 * int(n-2)}
	}).To(Alerts)
	return b.Build()
}

// Travel finds users who log in from another country than the time before.
func Travel() (*topology.Topology, error) {
	b := topology.NewBuilder("detectors-travel")
	good := topology.From(b, Logins).FilterNot(func(_ string, l Login) bool { return l.Failed })
	last := topology.Aggregate(good.GroupByKey(), func() trip { return trip{} },
		func(_ string, l Login, t trip) trip { return trip{t.To, l.Country} }, trips)
	abroad := last.ToStream().Filter(func(_ string, t trip) bool { return t.From != "" && t.From != t.To })
	topology.MapValues(abroad, func(t trip) Alert { return Alert{"travel", "from " + t.From + " to " + t.To, 5} }).To(Alerts)
	return b.Build()
}

// Downstream sums the alerts of all detectors.
func Downstream() (*topology.Topology, error) {
	b := topology.NewBuilder("detectors-downstream")
	topology.Aggregate(topology.From(b, Alerts).GroupByKey(), func() Risk { return Risk{} },
		func(_ string, a Alert, r Risk) Risk { return Risk{r.Points + a.Points, a} }, perUser).ToStream().To(Risks)
	return b.Build()
}
