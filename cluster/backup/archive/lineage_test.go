package archive

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
)

// Goal: a cluster prunes only what its own branch alone has, and a command applies the rule to each branch. Method: after a and b, the
// original makes the partial backups o and p, and a copy makes x and y.
func TestRetentionOfBranches(t *testing.T) {
	p := pruning{lineages: lineages{}, options: backup.PruneOptions{Retention: backup.Retention{Keep: 1}, Cluster: "c"}}
	for i, step := range []string{"-a1", "ab1", "bx2", "bo1", "op3", "xy2"} { // parent, id, process
		s := backup.Summary{ID: step[1:2], Cluster: "c", Time: time.Unix(int64(i), 0)}
		if strings.Contains("op", s.ID) {
			s.Partial = &backup.Partial{}
		}
		p.all, p.lineages[s.ID] = append(p.all, s), p.lineages[step[:1]].next(uint64(step[2]), s.Time)
	}
	for own, want := range map[string]string{"y": "x", "p": "o", "": "axo"} {
		p.own = strings.Fields(own)
		if got := strings.Join(p.outdated(time.Now()), ""); got != want {
			t.Errorf("the maker of %q deletes %q, want %q", own, got, want)
		}
	}
}

// Goal: restarts make no branch, and the lineage stays bounded. Method: more processes than it remembers.
func TestLineageOfRestarts(t *testing.T) {
	first := lineage{}.next(0, time.Now())
	for l, process := first, uint64(1); process < 2*maxLineage; process++ {
		if l = l.next(process, time.Now()); !l.descends(first) || first.descends(l) || len(l) > maxLineage {
			t.Fatalf("after %d restarts: %v", process, l)
		}
	}
}

// Goal: a later build reads a lineage and a hole. Method: samples.
func TestLineageAndHoleStay(t *testing.T) {
	var l lineage
	var s Segment
	check(t, json.Unmarshal([]byte(`[{"process":7,"number":2,"first_ms":3}]`), &l))
	check(t, json.Unmarshal([]byte(`{"from":1,"to":2,"size":0,"lost":"why"}`), &s))
	if !slices.Equal(l, lineage{{7, 2, 3}}) || s != (Segment{From: 1, To: 2, Lost: "why"}) {
		t.Errorf("%v, %+v", l, s)
	}
}

// Goal: an upgraded copy spares the backups of an original on 0.3.0, and an upgraded cluster prunes its own. Method: a and b have no
// number; the first is taken before or after b, by a backup that is gone.
func TestRetentionBesideUnnumberedBackups(t *testing.T) {
	for first, want := range map[int64]string{5: "x", 15: "abx"} {
		x := lineage{}.next(1, time.Unix(first, 0)).next(2, time.Unix(20, 0))
		p := pruning{lineages: lineages{"x": x, "y": x.next(2, time.Unix(30, 0))}, own: []string{"y"}}
		p.options = backup.PruneOptions{Retention: backup.Retention{Keep: 1}, Cluster: "c"}
		for i, id := range "abxy" {
			p.all = append(p.all, backup.Summary{ID: string(id), Cluster: "c", Time: time.Unix(int64(10*i), 0)})
		}
		if got := strings.Join(p.outdated(time.Now()), ""); got != want {
			t.Errorf("numbered from %d on: it deletes %q, want %q", first, got, want)
		}
	}
}
