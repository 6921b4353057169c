package broker

import (
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a partition that restarts empty passes the terms of its lost log. Method: one that was restored, recovered, or heard of.
func TestLostTerm(t *testing.T) {
	for _, c := range []struct {
		recoveredIn, reached uint64
		heard                record.Epoch
	}{{0, 3007, 0}, {500_000, 501_007, 0}, {0, 900_007, 900_000}} {
		p := placement.Partition{Replicas: []placement.Replica{{ID: 1, RecoveredIn: c.recoveredIn}}}
		if term := lostTerm(p, c.heard); term < c.reached {
			t.Errorf("%+v: term %d", c, term)
		}
	}
}
