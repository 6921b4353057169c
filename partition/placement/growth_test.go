package placement

import (
	"slices"
	"testing"
)

// Goal: a leap in replica ids shows growth, unless something else can have caused it. Method: the second partition of three varies.
func TestEarlierCounts(t *testing.T) {
	for name, c := range map[string]struct {
		second         Replica
		nodes          int
		recorded, want []int32
	}{
		"created together": {Replica{ID: 5}, 1, nil, nil},
		"grown":            {Replica{ID: 6}, 1, nil, []int32{1}},
		"recorded":         {Replica{ID: 6}, 1, []int32{1}, []int32{1}},
		"grown again":      {Replica{ID: 10}, 3, []int32{2}, []int32{1, 2}},
		"fewer replicas":   {Replica{ID: 9}, 3, nil, nil},
		"moved":            {Replica{ID: 99, Joins: true}, 3, nil, nil},
		"recovered":        {Replica{ID: 99, RecoveredIn: 2}, 3, nil, nil},
	} {
		all := []Partition{{Replicas: []Replica{{ID: 4}}}, {Replicas: []Replica{c.second}}, {Replicas: []Replica{{ID: c.second.ID + 1}}}}
		if got := EarlierCounts(c.recorded, all, c.nodes); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v", name, got)
		}
	}
}
