package group

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a shortage of memory refuses what creates a group. Method: each request, to a missing and to an empty group.
func TestShortageRefusesNewGroups(t *testing.T) {
	s := &shell{p: Ports{Shortage: func() error { return fault.ThrottlingQuotaExceeded }}}
	s.core = group.NewCoordinator("g", group.DefaultSettings(), group.Stored{}, time.Unix(1, 0), nil)
	for _, c := range []struct {
		m       group.Request
		creates bool
	}{
		{group.Join{}, true}, {group.CommitOffsets{}, true}, {group.AddShareTopics{}, true}, {group.MemberHeartbeat{}, true},
		{group.MemberHeartbeat{Epoch: -1}, false}, {group.Delete{}, false}, {group.Describe{}, false},
	} {
		for _, state := range []group.State{group.Dead, group.Empty} {
			s.summary.State = state
			if err := s.roomFor(c.m); (err != nil) != (c.creates && state == group.Dead) {
				t.Errorf("%T in state %s: %v", c.m, state, err)
			}
		}
	}
}

// Goal: in a shortage a small group grows, and a large one only moves the offsets that it has. Method: one history of commits, with one
// coordinator, and with a new one for each commit.
func TestShortageRefusesGrowthOfLargeGroups(t *testing.T) {
	for _, reload := range []bool{false, true} {
		s, machine, now := &shell{}, group.New(), time.Unix(1, 0)
		for _, c := range []struct {
			what          string
			from, to      record.Partition
			metadataBytes int
			room, refused bool
		}{
			{what: "few offsets", to: 100},
			{what: "much metadata for them", to: 100, metadataBytes: 4096, refused: true},
			{what: "too many at once", to: 1001, refused: true},
			{what: "up to the limit", to: 1000},
			{what: "one more", from: 1000, to: 1001, refused: true},
			{what: "without a shortage", to: 2000, metadataBytes: 300, room: true},
			{what: "metadata of a similar size", to: 2000, metadataBytes: 310},
			{what: "larger metadata", to: 1, metadataBytes: 1000, refused: true},
			{what: "smaller metadata", to: 2000},
		} {
			if s.core == nil || reload {
				s.core = group.NewCoordinator("g", group.DefaultSettings(), machine.Query(group.Load{Group: "g"}).(group.Stored), now, nil)
			}
			s.p.Shortage = func() error {
				if c.room {
					return nil
				}
				return fault.ThrottlingQuotaExceeded
			}
			m := group.CommitOffsets{Generation: group.NoGeneration}
			for p := c.from; p < c.to; p++ {
				m.Positions = append(m.Positions, group.Position{
					TopicPartition: group.TopicPartition{Topic: "t", Partition: p}, Metadata: strings.Repeat("m", c.metadataBytes),
				})
			}
			if err := s.roomFor(m); (err != nil) != c.refused {
				t.Fatalf("%s, reload %t: %v", c.what, reload, err)
			}
			if c.refused {
				continue
			}
			if err := machine.Apply(state.Entry{Type: state.EntryRecords, Frame: s.core.Step(now, m).Appends[0].Frame}); err != nil {
				t.Fatal(err)
			}
		}
	}
}
