package offload

import (
	"math"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
)

const mib = 1 << 20

// pacedNode has two cores, one partition, and a store that takes any rate.
type pacedNode struct {
	pace    Pace
	load    Load
	pressed bool
	waiting []int64 // the append time of each MiB
}

// second takes some MiB, and uploads the segments that a Task finds due.
func (n *pacedNode) second(written int) {
	n.load.At, n.load.WrittenBytes = n.load.At.Add(time.Second), n.load.WrittenBytes+int64(written)*mib
	for range written {
		n.waiting = append(n.waiting, n.load.At.UnixMilli())
	}
	n.pace.Update(n.load)
	for len(n.waiting) > 0 {
		task := New(Ports{})
		task.survey.clean, task.backlog = true, backlog{oldestMs: n.waiting[0]}
		for i, j := range jobs {
			if j.name != uploadJob {
				task.failures[i].retryMs = math.MaxInt64
			}
		}
		due := task.Due(Conditions{
			NowMs: n.load.At.UnixMilli(), Paced: n.pace.Exhausted(), Pressed: n.pressed,
			Tiering: &config.Tiering{SegmentBytes: 64 * mib, SegmentMs: 5000},
			View:    &segment.View{Remote: &tiered.List{Enabled: true}, LastStable: 1, HighWatermark: 1, Committed: int64(len(n.waiting)) * mib},
		})
		if n.load.BacklogBytes = task.Status().FullBytes; !due {
			return
		}
		n.pace.Charge(task)
		n.waiting, n.load.BacklogBytes = n.waiting[min(64, len(n.waiting)):], 0
	}
}

// Goal: uploads yield to a burst, their lag is bounded by time and by space, and they catch up once producers rest. Method: the largest
// lag under several loads, in fake time.
func TestPace(t *testing.T) {
	for name, c := range map[string]struct {
		rate, seconds int
		freeMiB       int64
		pressed       bool
		least, most   int // MiB of lag
	}{
		"light load":    {rate: 30, seconds: 100, freeMiB: 1e6, most: 64},
		"burst":         {rate: 300, seconds: 6, freeMiB: 1e6, least: 1200, most: 1550},
		"lasting load":  {rate: 300, seconds: 600, freeMiB: 1e6, least: 55 * 300, most: 61 * 300},
		"little space":  {rate: 300, seconds: 100, freeMiB: 8000, least: 1000, most: 2400},
		"disk pressure": {rate: 300, seconds: 100, freeMiB: 1e6, pressed: true, most: 64},
	} {
		n, lag := pacedNode{load: Load{At: time.Unix(1e9, 0), Cores: 2, FreeBytes: c.freeMiB * mib}, pressed: c.pressed}, 0
		for range c.seconds {
			n.second(c.rate)
			lag = max(lag, len(n.waiting))
		}
		n.second(0)
		if n.second(0); lag < c.least || lag > c.most || len(n.waiting) >= 64 {
			t.Errorf("%s: the lag reaches %d MiB, want %d to %d; %d are left", name, lag, c.least, c.most, len(n.waiting))
		}
	}
}

// Goal: no record waits for the pace for over two minutes. Method: a burst, after which other topics keep the node busy.
func TestPaceBoundsAge(t *testing.T) {
	n := pacedNode{load: Load{At: time.Unix(1e9, 0), Cores: 2, FreeBytes: math.MaxInt64}}
	n.second(0)
	n.second(20_000)
	for second := 1; second <= 120; second++ {
		n.load.WrittenBytes += 100 * mib
		if n.second(0); (len(n.waiting) == 0) != (second == 120) {
			t.Fatalf("%d MiB wait after %d seconds", len(n.waiting), second)
		}
	}
}
