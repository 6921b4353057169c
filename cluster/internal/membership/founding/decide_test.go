package founding_test

import (
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/membership/founding"
)

var list = []string{"a:1", "b:1", "c:1"}

// all are the answers of three new nodes, whom with changes.
func all(with func([]founding.Answer)) []founding.Answer {
	out := make([]founding.Answer, 3)
	for i := range out {
		out[i] = founding.Answer{Address: list[i], Directory: uint64(i + 1), Join: list, Sees: []uint64{1, 2, 3}}
	}
	if with != nil {
		with(out)
	}
	return out
}

// Goal: a new node does the right thing, and says for whom it waits. Method: a table of what three addresses answer, as nodes 1
// and 2 hear it.
func TestDecide(t *testing.T) {
	type answers = []founding.Answer
	const silent = "does not answer"
	for name, test := range map[string]struct {
		self uint64
		with func(answers)
		want founding.Decision
	}{
		"the first founds":     {1, nil, founding.Decision{Do: founding.Found}},
		"the others wait":      {2, nil, founding.Decision{Why: "waiting for a:1, which founds the cluster"}},
		"a member elsewhere":   {9, nil, founding.Decision{Why: "waiting for a:1, which founds the cluster"}},
		"its own view is late": {1, func(a answers) { a[0].Sees = nil }, founding.Decision{Do: founding.Found}},
		"one is silent": {1, func(a answers) { a[1] = founding.Answer{Address: "b:1", Trouble: silent} },
			founding.Decision{Why: "waiting for b:1, which does not answer"}},
		"two are silent": {1, func(a answers) { a[1].Trouble, a[2].Trouble = silent, silent },
			founding.Decision{Why: "waiting for b:1 and c:1, each of which does not answer"}},
		"two reasons": {1, func(a answers) { a[1].Trouble, a[2].Trouble = silent, "refuses: no" },
			founding.Decision{Why: "waiting for b:1, which does not answer, and for c:1, which refuses: no"}},
		"one has data": {1, func(a answers) { a[1].Cluster, a[2].Trouble = "x", silent },
			founding.Decision{Do: founding.Join, Cluster: "x", At: []string{"b:1"}}},
		"two have data": {2, func(a answers) { a[0].Cluster, a[2].Cluster, a[2].Join = "x", "x", nil },
			founding.Decision{Do: founding.Join, Cluster: "x", At: []string{"a:1", "c:1"}}},
		"two clusters": {2, func(a answers) { a[0].Cluster, a[2].Cluster = "x", "y" },
			founding.Decision{Why: "waiting for addresses of one cluster: a:1 belongs to x, and c:1 to y"}},
		"another list": {1, func(a answers) { a[1].Join = []string{"b:1"} },
			founding.Decision{Why: "waiting for b:1, which was told to join b:1 instead of a:1,b:1,c:1"}},
		"no list": {1, func(a answers) { a[1].Join = nil },
			founding.Decision{Why: "waiting for b:1, which was told to join nobody instead of a:1,b:1,c:1"}},
		"another view": {1, func(a answers) { a[1].Sees = []uint64{2, 2, 3} },
			founding.Decision{Why: "waiting for b:1, which has not reached the same nodes yet"}},
		"all addresses are its own": {1, func(a answers) { a[1].Directory, a[2].Directory = 1, 1 },
			founding.Decision{Why: "waiting for others: the addresses to join lead to this node alone"}},
	} {
		if got := founding.Decide(test.self, all(test.with)); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: %+v, not %+v", name, got, test.want)
		}
	}
}
