package cutover

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

func seen(end, stable, sourceEnd record.Offset) sighting {
	return sighting{mirror.Partition{Topic: "t"}, mirror.Range{End: end}, site.Offsets{Stable: stable, End: sourceEnd}, false}
}

// Goal: each situation has its own reason, whose text names the topic and the mirror. Method: two sightings, a second apart.
func TestHolds(t *testing.T) {
	down := errors.New("down")
	for _, c := range []struct {
		first, second sighting
		want          []hold
	}{
		{seen(5, 5, 5), seen(5, 5, 5), nil},
		{seen(3, 5, 5), seen(5, 5, 5), nil},
		{seen(5, 5, 5), seen(6, 6, 6), []hold{growing}},
		{seen(5, 5, 7), seen(5, 5, 7), []hold{inTransaction}},
		{seen(3, 5, 5), seen(4, 5, 5), []hold{lagging}},
		{seen(3, 5, 5), seen(3, 6, 6), []hold{growing, stuck}},
		{seen(6, 5, 5), seen(6, 5, 5), []hold{ahead}},
		{sighting{source: site.Offsets{Err: down}}, seen(5, 5, 5), []hold{settling}},
		{seen(5, 5, 5), sighting{Partition: seen(0, 0, 0).Partition, source: site.Offsets{Err: down}}, []hold{unreadableThere}},
		{seen(5, 5, 5), sighting{Partition: seen(0, 0, 0).Partition, local: mirror.Range{Err: down}}, []hold{unreadableHere}},
		{seen(0, 0, 0), sighting{Partition: seen(0, 0, 0).Partition, lacking: true}, []hold{fewerPartitions}},
	} {
		var s standstill
		start := time.Unix(100, 0)
		s.observe(start, start, []sighting{c.first})
		got := s.observe(start.Add(stillTime), start.Add(stillTime), []sighting{c.second})
		if !slices.Equal(slices.Sorted(maps.Keys(got)), c.want) {
			t.Errorf("%+v, then %+v: holds %v, want %v", c.first, c.second, got, c.want)
		}
		for _, line := range got.lines("old") {
			hasRemedy := strings.Contains(line, " old`") || strings.Contains(line, "repeat the command")
			if !hasRemedy || strings.Contains(line, "%!") {
				t.Errorf("the text is %q", line)
			}
		}
	}
}

// Goal: nothing is released unless the source really stood still for a second, however long a look takes.
// Method: seeded writes, and looks that read the end at some moment between their beginning and their end.
func TestStandstillIsReal(t *testing.T) {
	for seed := range uint64(500) {
		r, now := rand.New(rand.NewPCG(seed, 2)), time.Unix(100, 0)
		var (
			s       standstill
			end     record.Offset
			written = now
		)
		pass := func() {
			if now = now.Add(time.Duration(r.IntN(700)) * time.Millisecond); r.IntN(8) == 0 {
				end, written = end+1, now
			}
		}
		for released := false; !released; pass() {
			began := now
			pass()
			sighted, stoodFor := seen(end, end, end), now.Sub(written)
			pass()
			if released = len(s.observe(began, now, []sighting{sighted})) == 0; released && stoodFor < stillTime {
				t.Fatalf("seed %d: released after %v", seed, stoodFor)
			}
		}
	}
}

// Goal: no remedy is a command that would promote more than was asked for. Method: the text of each hold.
func TestRemediesNameNoPromotion(t *testing.T) {
	for reason := range settling + 1 {
		line := holds{reason: {"orders"}}.lines("old")[0]
		if strings.Contains(line, "mirror promote") || strings.Contains(line, "%!") || !strings.Contains(line, "orders") {
			t.Errorf("the remedy is %q", line)
		}
	}
}
