package health

import (
	"regexp"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
)

// lacksSubject matches a finding that only the name of its check explains: it begins with a pronoun or a predicate, or has "it" as the
// object of its first clause.
var lacksSubject = regexp.MustCompile(`^(it|they|all keep|held|the next one)\b|^node \d+ \w+ it\b`)

// Goal: every finding can be read without the name of its check, as the console and the live feed show it. Method: the clusters of the
// other tests, and the states of the balancer and of an upgrade. Findings without a subject are the control.
func TestFindingsHaveASubject(t *testing.T) {
	upgrade := func(heldAt string, forNext bool, behind ids) []change {
		return []change{func(o *broker.Overview) {
			o.Upgrade.HeldAt, o.Upgrade.ForNext, o.Upgrade.Behind = heldAt, forNext, behind
		}}
	}
	clusters := [][]change{
		nil, {func(o *broker.Overview) { o.Balancer.Mode = broker.Paused }},
		upgrade("", false, ids{2}), upgrade("0.3.0", false, nil), upgrade("0.3.0", true, nil), upgrade("0.3.0", true, ids{2}),
	}
	for _, f := range findings {
		clusters = append(clusters, []change{f.change})
	}
	for _, c := range oneCause {
		clusters = append(clusters, c.changes)
	}
	for _, changes := range clusters {
		for _, c := range Judge(changed(3, changes)) {
			if lacksSubject.MatchString(c.Says) {
				t.Errorf("%s: %q has no subject", c.Name, c.Says)
			}
		}
	}
	for _, control := range []string{"node 1 leads it", "it is paused", "all keep up", "held open at 0.3.0"} {
		if !lacksSubject.MatchString(control) {
			t.Errorf("%q passes", control)
		}
	}
}
