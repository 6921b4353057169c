package opensearch

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"regexp"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// A record conflicts with a higher version in two cases. If the record is a replay, the record with that version follows. If the
// version is an offset of another partition or of an earlier topic, nothing follows. So the last conflicting record of an ID
// waits, and is then written with the stored version. If that was too early, the record with that version still replaces it,
// since equal versions are accepted.
const (
	// waitCalls is how many calls of Held a record waits. Offset commits happen between the calls, and end a task attempt that
	// has been replaced.
	waitCalls = 20
	// maxWaitingBytes is the total size at which records stop waiting.
	maxWaitingBytes = 32 << 20
	// maxRecent bounds the remembered IDs: at least this many are kept, and at most twice as many.
	maxRecent = 200_000
)

type target struct{ index, id string }

// waiting is the last record of an id, which the server has rejected for its version.
type waiting struct {
	action
	since int // calls of Held
}

func (a *action) size() int { return len(a.document) + len(a.id) + 200 }

var currentVersion = regexp.MustCompile(`version conflict, current version \[(\d{1,19})\]`)

// postpone defers an action with the version that the server reports, or without a version if it reports none.
func (s *sink) postpone(a action, reason string) {
	a.version, a.document = noVersion, bytes.Clone(a.document)
	if all := currentVersion.FindAllStringSubmatch(reason, -1); all != nil { // the id, which may be any text, comes first
		if n, err := strconv.ParseInt(all[len(all)-1][1], 10, 64); err == nil {
			a.version = n
		}
	}
	since := s.calls
	if before, ok := s.waiting[a.target]; ok {
		since, s.waitingBytes = before.since, s.waitingBytes-before.size()
	}
	s.waiting[a.target], s.waitingBytes = waiting{a, since}, s.waitingBytes+a.size()
}

// supersede drops the deferred action of an ID that has been written.
func (s *sink) supersede(t target) {
	if before, ok := s.waiting[t]; ok {
		s.waitingBytes -= before.size()
		delete(s.waiting, t)
	}
}

// overwrite writes the records that have waited for so many calls of Held.
func (s *sink) overwrite(ctx context.Context, calls int) error {
	var due []action
	for _, w := range s.waiting {
		if s.calls-w.since >= calls {
			due = append(due, w.action)
		}
	}
	refused, err := s.sendAll(ctx, due)
	if err == nil && refused != nil {
		err = refused[0].Err // the next task attempt gets the record in a Write
	}
	if err != nil {
		return fmt.Errorf("write over a document with a higher version: %s", err.Error()) // without the sentinels that apply to a Write
	}
	s.overwritten += int64(len(due))
	return nil
}

// Held implements connect.Holder.
func (s *sink) Held(ctx context.Context) (map[connect.Partition]record.Offset, error) {
	s.calls++
	if err := s.overwrite(ctx, waitCalls); err != nil {
		return nil, err
	}
	held := map[connect.Partition]record.Offset{}
	for _, w := range s.waiting {
		if first, ok := held[w.place.Partition]; !ok || w.place.Offset < first {
			held[w.place.Partition] = w.place.Offset
		}
	}
	return held, nil
}

// recent orders by timestamp the records of an ID that come from several partitions, as after partitions were added.
type recent struct {
	seed       maphash.Seed
	young, old map[uint64]lastRecord
}

type lastRecord struct {
	partition uint64
	timeMs    int64
}

// outdated reports whether another partition has had a later record for the same document. If not, it remembers this one.
func (r *recent) outdated(t target, in *connect.Record) bool {
	if r.young == nil {
		r.seed, r.young = maphash.MakeSeed(), map[uint64]lastRecord{}
	}
	key, now := maphash.Comparable(r.seed, t), lastRecord{maphash.Comparable(r.seed, in.Place.Partition), in.Time.UnixMilli()}
	last, ok := r.young[key]
	if !ok {
		last, ok = r.old[key]
	}
	if ok && last.partition != now.partition && last.timeMs > now.timeMs {
		return true
	}
	r.young[key] = now
	if len(r.young) >= maxRecent {
		r.young, r.old = map[uint64]lastRecord{}, r.young
	}
	return false
}
