package memory

import "testing"

// Goal: the limits of objects are those of the manual. Method: containers of 512 MiB and of 2 GiB.
func TestLimitsOfObjects(t *testing.T) {
	for limit, want := range map[int64][8]int{
		384 * mib: {9102, 16_384, 320, 1_310_720, 37, 64, 24, 16}, 1536 * mib: {41_870, 75_366, 1472, 6_029_312, 160, 256, 64, 64},
	} {
		p := Divide(Settings{Limit: limit, SQL: true, Connectors: true, Tiering: true})
		got := [8]int{
			p.Replicas(true), p.Replicas(false), p.StateDatabases(), p.Subjects(), int(p.RecentBatches() / mib),
			int(p.GroupMembers(256*mib) / mib), int(p.CompactionKeys(64*mib) / mib), p.Traces(64*mib) / mib,
		}
		if got != want {
			t.Errorf("limit %d: %v, want %v", limit, got, want)
		}
	}
}

// Goal: a low GOMEMLIMIT refuses nothing that the container has room for. Method: the same capacity with two limits.
func TestSoftLimitRefusesNothing(t *testing.T) {
	limits := func(s Settings) [5]int64 {
		p := Divide(s)
		return [5]int64{int64(p.Replicas(true)), int64(p.Subjects()), p.TaskRoom(), p.Schemas(), p.GroupMembers(256 * mib)}
	}
	if soft, hard := limits(Settings{Limit: 384 * mib, Capacity: 1536 * mib}), limits(Settings{Limit: 1536 * mib}); soft != hard {
		t.Errorf("%v, want %v", soft, hard)
	}
}
