package stream

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

var shareDefaults = queue.ShareSettings{LockDuration: 30 * time.Second, DeliveryLimit: 5, MaxLocks: 2000}

var workers = ShareGroup{ID: "workers", Settings: shareDefaults, Defaults: shareDefaults, Version: 1}

// shareWorld has ten records, and a share group that starts at the first.
func shareWorld(t *testing.T, s *config.Stream) *world {
	t.Helper()
	w := newWorld(1, s)
	for range 10 {
		w.produce("k", false)
	}
	w.run(time.Second, nil)
	got[queue.Description](t, w, OpenShare{Group: workers})
	return w
}

// acceptNext acquires and accepts the next record, and returns its offset.
func acceptNext(t *testing.T, w *world) record.Offset {
	t.Helper()
	r := got[Reserved](t, w, Reserve{Group: workers, Records: 1})
	one := queue.Range{From: r.From, To: r.From + 1}
	read := queue.Acquisition{Holder: "m", Read: one, Batches: []queue.Range{one}, Records: 1}
	same(t, "ranges", len(got[Acquired](t, w, Acquire{Group: workers, Reserved: r, Acquisition: read}).Ranges), 1)
	got[Acknowledged](t, w, Acknowledge{Group: workers, Holder: "m", Ranges: []queue.Acknowledgement{{Range: one}}})
	return r.From
}

// Goal: a share group neither builds the index nor waits for one that others need, and its stream can go idle. Method: the group works
// over restarts, at last beside another queue whose index never gets a batch.
func TestShareNeedsNoIndex(t *testing.T) {
	w := shareWorld(t, nil)
	same(t, "first", acceptNext(t, w), record.Offset(0))
	w.restart()
	same(t, "after a restart", acceptNext(t, w), record.Offset(1))
	same(t, "pending", described(t, w, "workers").Pending, int64(8))
	got[Done](t, w, Flush{})
	same(t, "idle without an index", w.life.index == nil && w.life.idle, true)

	put(t, w, "other", queue.Config{})
	w.defect = "fetches hang"
	for want := record.Offset(2); want < 4; want++ {
		w.restart()
		w.send(w.life, Take{Name: "other", Records: 1}, func(any) {})
		same(t, "while the index is built", acceptNext(t, w), want)
	}
}

// Goal: a queue keeps its place when it moves to the index, and then obeys the stream's retention. Method: a take, and new settings.
func TestShareMovesToIndex(t *testing.T) {
	w := shareWorld(t, nil)
	acceptNext(t, w)
	same(t, "taken", offsetsOf(got[Taken](t, w, Take{Name: "workers", Records: 1}))[0], record.Offset(1))
	same(t, "after the take", acceptNext(t, w), record.Offset(2))

	w = shareWorld(t, nil)
	acceptNext(t, w)
	w.configure(settingsOf(&config.Stream{Retention: config.RetainInterest}))
	same(t, "records of interest", got[Description](t, w, Describe{}).Records, int64(9))
	same(t, "on the stream", acceptNext(t, w), record.Offset(1))
	same(t, "records left", got[Description](t, w, Describe{}).Records, int64(8))
	same(t, "losses", described(t, w, "workers").Losses, queue.Losses{})
}

// Goal: records that retention removes are counted once, with and without the index. Method: the log start moves while the stream
// runs, and while it does not.
func TestShareCountsRemoved(t *testing.T) {
	for _, s := range []*config.Stream{nil, {}} {
		w := shareWorld(t, s)
		acceptNext(t, w)
		w.start = 4
		same(t, "removed", described(t, w, "workers").Removed, int64(3))
		got[Done](t, w, Flush{})
		w.start = 6
		w.restart()
		same(t, "removed meanwhile", described(t, w, "workers").Removed, int64(5))
		same(t, "next", acceptNext(t, w), record.Offset(6))
	}
}

// Goal: a worker that never ends its reservation holds up others only briefly. Method: two reserve, and none acquires.
func TestReservationExpires(t *testing.T) {
	w := shareWorld(t, nil)
	got[Reserved](t, w, Reserve{Group: workers, Records: 1})
	same(t, "at once", got[Reserved](t, w, Reserve{Group: workers, Records: 1}), Reserved{})
	same(t, "after a wait", got[Reserved](t, w, Reserve{Group: workers, Records: 1, Wait: time.Second}).Reservation, uint64(2))
}

// Goal: a group changes only those settings of another client's queue that were set on the group, and a delayed request does not undo
// that. Method: requests with two versions of the settings, the older one last.
func TestShareSettings(t *testing.T) {
	w, newer := newWorld(1, nil), workers
	put(t, w, "workers", queue.Config{AckWait: time.Minute, MaxDeliveries: 9})
	newer.Version, newer.Settings.DeliveryLimit = 2, 3
	for _, g := range []ShareGroup{newer, workers} {
		cfg := got[queue.Description](t, w, OpenShare{Group: g}).Config
		same(t, "settings", fmt.Sprint(cfg.AckWait, cfg.MaxDeliveries), "1m0s 3")
	}
}
