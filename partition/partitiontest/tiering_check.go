package partitiontest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// sawView: P15, the objects of the newest committed list exist, replicas agree on each list, and no replica has dropped a record
// that is neither deleted nor in a committed segment. s may be nil.
func (s *tiering) sawView(h *host, before, v *segment.View) {
	if s == nil {
		return
	}
	if v.Ready && (before == nil || !before.Ready || before.Epoch != v.Epoch) {
		s.startOffloader(h)
	}
	l, history := v.Remote, &s.c.history
	if l == nil {
		return
	}
	if v.LogStart > l.End() {
		history.fail("P15", "host %d has dropped the records before %d, and those before %d are uploaded", h.id, v.LogStart, l.End())
	}
	if before != nil && before.Remote == nil && l.Local > l.Start {
		s.c.reached["remote-installed"]++
	}
	switch {
	case s.newest == nil || l.Index > s.newest.Index:
		s.noteList(l)
	case l.Index == s.newest.Index && (before == nil || before.Remote != l) && !bytes.Equal(l.Append(nil), s.newest.Append(nil)):
		history.fail("P15", "host %d has the list %+v, another has %+v", h.id, l, s.newest)
	}
}

func (s *tiering) noteList(l *tiered.List) {
	c := s.c
	if !l.Enabled && l.Settings == disabledVersion {
		c.history.asked = max(c.history.asked, l.Start)
		c.reached["tiering-disabled"]++
	}
	for _, o := range l.Erasures {
		if o < l.Local && s.newest != nil && !slices.Contains(s.newest.Erasures, o) {
			c.history.released[o] = true
			c.reached["remote-erased"]++
		}
	}
	s.newest, s.listed = l, map[string]bool{}
	note := func(entry tiered.Segment) bool {
		if s.listed[entry.Key()] = true; entry.Level > 1 {
			c.reached["page-of-pages"]++
		}
		return true
	}
	for entry, err := range l.Matching(s.loadPage, 0, note) {
		if damaged, read := s.damaged[entry.Key()]; err == nil && entry.End <= l.Local && (damaged || !read) {
			c.history.fail("P15", "the records of %s are released, and it is not verified", entry.Key())
		}
		if err == nil {
			_, err = s.objects.Stat(context.Background(), entry.Key())
		}
		if err != nil {
			c.history.fail("P15", "revision %d is committed: %v", l.Revision, err)
		}
	}
}

func (s *tiering) loadPage(page tiered.Segment) ([]tiered.Segment, error) {
	object := make([]byte, page.Size)
	if err := s.objects.Get(context.Background(), page.Key(), 0, object); err != nil {
		return nil, err
	}
	return tiered.DecodePage(page, object)
}

// errStaleList is the failure of a reader whose replica has not learned that an object was replaced or deleted.
var errStaleList = errors.New("the list is outdated")

// read returns the segment that holds an offset. P15: it has no batch of another segment, and the view knows their leader epochs.
func (s *tiering) read(v *segment.View, at record.Offset) ([][]byte, error) {
	for entry, err := range v.Remote.From(s.loadPage, at) {
		var batches []byte
		if err == nil {
			batches, err = s.readSegment(entry)
		}
		if errors.Is(err, objectstore.ErrNotFound) && v.Remote.Index < s.newest.Index {
			return nil, errStaleList
		}
		for b, rest, err := record.Next(batches); err == nil; b, rest, err = record.Next(rest) {
			if b.BaseOffset() < entry.Base || b.LastOffset() >= entry.End {
				s.c.history.fail("P15", "segment [%d, %d) has %s", entry.Base, entry.End, b)
			}
			known := func(e segment.EpochStart) bool { return e.Epoch == b.LeaderEpoch() && e.Start <= b.BaseOffset() }
			if v.Ready && b.LastOffset() >= at && !slices.ContainsFunc(v.Epochs, known) {
				s.c.history.fail("P15", "replica %d has the epochs %v, and serves %s", v.Replica, v.Epochs, b)
			}
		}
		s.c.reached["remote-read"]++
		return [][]byte{batches}, err
	}
	return nil, nil
}

func (s *tiering) readSegment(entry tiered.Segment) ([]byte, error) {
	r, err := segmentfile.Open(context.Background(), &s.objects, entry.Ref())
	if err != nil {
		return nil, err
	}
	return r.ReadChunks(context.Background(), 0, len(r.Chunks), nil)
}

// settled reports whether a replica has the newest list, with all records uploaded and erased. s may be nil.
func (s *tiering) settled(v *segment.View) bool {
	if s == nil || s.newest == nil {
		return s == nil || !s.wanted()
	}
	l := v.Remote
	return l != nil && l.Index == s.newest.Index && l.Enabled == s.wanted() && len(l.Erasures) == 0 &&
		(!l.Enabled || l.End() == v.HighWatermark)
}

// orphan returns an object that no change can list any more, or "".
func (s *tiering) orphan() string {
	for _, key := range s.objects.Keys() {
		if s.listed[key] {
			continue
		}
		if name, ok := tiered.ParseKey(key); ok && name.Revision != s.newest.Revision && !s.spared(key) {
			return key
		}
	}
	return ""
}

// spared reports whether a leader has marked a damaged object, because it could not tell whose it is.
func (s *tiering) spared(key string) bool {
	marks := func(marker string) bool {
		return strings.HasSuffix(marker, "/doubtful/"+strings.ReplaceAll(key, "/", "~"))
	}
	return s.damaged[key] && slices.ContainsFunc(s.objects.Keys(), marks)
}

// finish: P16, obsolete objects are deleted in the end. s may be nil.
func (s *tiering) finish() {
	if s == nil {
		return
	}
	defer s.stopJobs()
	for range 60 {
		if s.orphan() == "" && s.c.converged() {
			return
		}
		s.c.runUntil(time.Second, nil)
	}
	s.c.history.fail("P16", "object %q is left a minute after the last fault: %s", s.orphan(), s.c.state())
}

// holds reports whether any object has these bytes. s may be nil.
func (s *tiering) holds(value string) bool {
	return s != nil && slices.ContainsFunc(s.objects.Keys(), func(key string) bool {
		object, _ := objectstore.GetBytes(context.Background(), &s.objects, key, 1<<30)
		return bytes.Contains(object, []byte(value))
	})
}
