package broker_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// tieredMember has two partitions. The first record of partition 0 is uploaded, and its second is not.
type tieredMember struct {
	*member
	store    objectstoretest.Memory
	uploaded []byte
	release  func() // publishes the view in which the first record is only remote
}

func startTiered(t *testing.T, noBells bool) *tieredMember {
	m := &tieredMember{}
	remote := remotelog.New(remotelog.Config{Store: &m.store, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(remote.Close)
	m.member = start(t, 2, func(m *member) { m.remote, m.tail, m.noBells = remote, 1, noBells })
	m.put(0, 100)
	m.uploaded = slices.Concat(m.fetched(fetching(1, limit, 0))[0].Batches...)
	m.put(0, 100)
	m.fetched(fetching(1, limit, 1))
	name := tiered.Name{ID: segmentfile.NewID()}
	footer, err := segmentfile.Put(t.Context(), &m.store, name.Key(), func(w *segmentfile.Writer) (segmentfile.Description, error) {
		return segmentfile.Description{ID: name.ID, To: 1}, w.Append(m.uploaded)
	})
	wantCode(t, "upload", err, fault.None)
	tp := record.TopicPartition{Topic: m.table.Load().Topics["t"].ID}
	r, _ := m.Replica(tp)
	before := r.View.Load()
	r.View = new(atomic.Pointer[segment.View]) // out of the replica's reach
	r.View.Store(before)
	m.place(tp, r)
	after := *before
	after.LogStart, after.Remote = 1, &tiered.List{
		Local: 1, Enabled: true, Segments: []tiered.Segment{{Name: name, End: 1, Size: footer.Ref("").Size, MaxTimestampMs: 1000}},
	}
	m.release = func() { r.View.Store(&after) }
	return m
}

func (m *tieredMember) fetched(f broker.Fetch) []broker.FetchedPartition {
	response, _ := m.fetch(f)
	return (<-response).Partitions
}

func (m *tieredMember) offsetAt(ms int64) <-chan []broker.OffsetAnswer {
	return once(m.t, func(done func([]broker.OffsetAnswer)) {
		m.broker.ListOffsets(broker.Who{}, []broker.OffsetQuery{{Topic: "t", Epoch: record.NoEpoch, TimestampMs: ms}}, soon(), done)
	})
}

// Goal: a store that hangs holds up neither a local partition of the same fetch nor the disk pool. Method: block all requests, with more
// searches waiting than the pool has workers.
func TestHangingStoreDelaysNoLocalPartition(t *testing.T) {
	for _, noBells := range []bool{false, true} {
		m := startTiered(t, noBells)
		m.release()
		blocked, unblock := context.WithCancel(t.Context())
		m.store.SetHook(func(context.Context, string, string) error { <-blocked.Done(); return nil })
		var searches []<-chan []broker.OffsetAnswer
		for range 10 {
			searches = append(searches, m.offsetAt(0))
		}
		response, _ := m.fetch(fetching(1, limit, 0, 0))
		m.put(1, 10)
		if got := (<-response).Partitions; !got[0].Pending || got[0].Err != nil || got[0].LogStart != 0 || len(got[1].Batches) != 1 {
			t.Fatalf("with a local record: %+v", got)
		}
		for ms, want := range map[int64]record.Offset{
			broker.TimestampEarliest: 0, broker.TimestampEarliestLocal: 1, broker.TimestampLatestTiered: 0, broker.TimestampEarliestPending: 1,
			1001: -1,
		} {
			if got := (<-m.offsetAt(ms))[0]; got.Err != nil || got.Offset != want {
				t.Errorf("timestamp %d: %+v, want offset %d", ms, got, want)
			}
		}
		response, _ = m.fetch(fetching(1, time.Hour, 0, 1))
		unblock()
		if got := (<-response).Partitions[0]; got.Pending || !bytes.Equal(slices.Concat(got.Batches...), m.uploaded) {
			t.Fatalf("after the store has responded: %+v", got)
		}
		for _, search := range searches {
			if got := (<-search)[0]; got.Err != nil || got.Offset != 0 {
				t.Errorf("search: %+v", got)
			}
		}
	}
}

// Goal: only a fetch that has no local partition gets the error of an outage. Method: fetch both ways from a store that is down.
func TestOutageIsHiddenFromMixedFetches(t *testing.T) {
	m := startTiered(t, false)
	m.release()
	m.store.SetDown(true)
	wantCode(t, "only remote", m.fetched(fetching(1, time.Hour, 0))[0].Err, fault.StorageError)
	if got := m.fetched(fetching(1, 0, 0, 0))[0]; got.Err != nil || !got.Pending {
		t.Errorf("mixed: %+v", got)
	}
}

// Goal: a read of the disk does not count if the local start has passed it, because it may have skipped records. Method: move the start
// after the request has taken its view, and see that the result comes from the store.
func TestLocalStartPassesAReader(t *testing.T) {
	for name, correct := range map[string]func(*tieredMember) bool{
		"fetch": func(m *tieredMember) bool {
			return bytes.Equal(slices.Concat(m.fetched(fetching(1, time.Hour, 0))[0].Batches...), m.uploaded)
		},
		"search": func(m *tieredMember) bool { return (<-m.offsetAt(0))[0].Offset == 0 },
	} {
		m := startTiered(t, false)
		m.submit = func(job func()) error {
			m.release()
			return m.jobs.Submit(job)
		}
		if ok := correct(m); !ok || m.store.Requests("get") == 0 {
			t.Errorf("%s: correct is %t after %d requests", name, ok, m.store.Requests("get"))
		}
	}
}
