package stream

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The checkers of subject delete markers.
const (
	hidingMarker  = "a marker hides a record whose time is not over"
	doubledMarker = "a marker follows a marker"
	lostMarker    = "a subject has gone without a marker"
)

// briefKeys begins the keys of records that expire. No queue gets them.
const briefKeys = "brief."

func (l *logged) brief() bool { return strings.HasPrefix(string(l.Key), briefKeys) }

// writeBrief writes a record that expires soon, through any gateway.
func (s *simulation) writeBrief() {
	ttl := time.Duration(1+s.rand.IntN(60)) * time.Millisecond
	p := proposal(briefKeys+s.key(), "brief", record.HeaderTTL, ttl.String())
	if n := s.rand.IntN(16); n < 8 {
		s.request(s.life, Publish{Records: []Proposal{p}}, func(any) {})
	} else {
		s.produceRecord(p.Record, n == 8)
	}
}

// checkMarkers reads the log when all that expires has had time to go.
func (s *simulation) checkMarkers() {
	newest := map[string]logged{}
	for _, r := range s.log {
		if !r.visible() {
			continue
		}
		if before := newest[string(r.Key)]; r.deleteMarker() {
			ttl, timed := nats.ParseTTL(string(header(&before.Record, record.HeaderTTL)))
			s.check(!before.deleteMarker(), doubledMarker, "at %d", r.Offset)
			s.check(before.deleteMarker() || timed && before.TimestampMs+ttl.Milliseconds() <= r.TimestampMs, hidingMarker, "at %d", r.Offset)
		}
		newest[string(r.Key)] = r
	}
	for key, r := range newest {
		s.check(!r.brief() || r.deleteMarker(), lostMarker, "%s ends at %d", key, r.Offset)
	}
}

// Goal: each checker of markers finds what it is there for. Method: that of TestControls, with the kinds that write markers.
func TestMarkerControls(t *testing.T) {
	t.Parallel()
	for checker, d := range map[string]defect{
		hidingMarker: "appends are not guarded", doubledMarker: "fetches skip records", lostMarker: "the log forgets headers",
	} {
		found := false
		for seed := uint64(0); seed < 400 && !found; seed++ {
			found = kindOf(seed).Marks() && simulate(seed, d)[checker] != ""
		}
		if !found {
			t.Errorf("%s, and nobody finds that %s", d, checker)
		}
	}
}
