package statements

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a filling view is warned only of gaps that can hold the tombstone of a row that it has read. Method: it was created at time 0
// under a retention of 100, and tombstones have expired below offset 9.
func TestFillingViewMayMissDeletes(t *testing.T) {
	q := query{Materialized: true, Filling: true, TombstonesMs: map[string]int64{"": 100}}
	for name, c := range map[string]struct {
		gap                record.Offset
		nowMs, retentionMs int64
		want               bool
	}{
		"young":           {8, 99, 100, false},
		"slow":            {8, 100, 100, true},
		"raised too late": {8, 100, 1000, true},
		"lowered":         {8, 50, 10, true},
		"only updates":    {9, 100, 100, false},
		"no gap":          {-1, 100, 100, false},
	} {
		if q.mayMissDeletes(host.Gap{At: c.gap, Tombstones: 9}, c.nowMs, c.retentionMs) != c.want {
			t.Error(name)
		}
	}
}
