package stream

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

func withMarkers(s config.Stream) config.Stream {
	s.MarkerTTL, s.AllowTTL, s.AllowRollup = time.Second, true, true
	return s
}

func markingWorld(seed uint64, s config.Stream) *world { return newWorld(seed, new(withMarkers(s))) }

func (l *logged) deleteMarker() bool { return header(&l.Record, nats.HeaderMarkerReason) != nil }

// brief makes a record that lives for a second.
func brief(key string) Proposal { return proposal(key, "v", nats.HeaderTTL, "1s") }

// story lists the keys of the log, with ! after those of markers.
func (w *world) story() string {
	var keys []string
	for _, r := range w.log {
		switch {
		case r.deleteMarker():
			keys = append(keys, string(r.Key)+"!")
		case r.visible():
			keys = append(keys, string(r.Key))
		}
	}
	return strings.Join(keys, " ")
}

// untilLapsed runs until the Step in which a record has lapsed. The append of its marker has not arrived then.
func (w *world) untilLapsed() {
	w.run(patience, func() bool { return w.life.serving && w.life.index.Lapses() > 0 })
}

// Goal: a marker is what a NATS server writes, with a null value and in time; when it has gone the stream has no timer and no log.
// Method: one record ages out.
func TestMarker(t *testing.T) {
	w := markingWorld(1, config.Stream{})
	w.settings.Stream.MarkerTTL, w.settings.Limits.MaxAge = 90500*time.Millisecond, time.Hour
	w.restart()
	fill(t, w, "a b")
	w.run(time.Hour+markEvery, nil)
	same(t, "log", w.story(), "a b a b!")
	same(t, "the marker", w.log[1].Record, record.Record{
		Offset: 1, TimestampMs: w.log[0].TimestampMs + time.Hour.Milliseconds(), Key: []byte("a b"),
		Headers: proposal("", "", "Nats-Marker-Reason", "MaxAge", "Nats-TTL", "1m30s", "Nats-Rollup", "sub").Record.Headers,
	})
	same(t, "in the stream", got[Found](t, w, Find{By: FindNext, Limit: 9}).Offsets, []record.Offset{1})
	w.run(2*time.Minute, nil)
	same(t, "records, log start, events", []int{len(w.log), int(w.start), len(w.events)}, []int{2, 2, 0})
}

// Goal: only the last record of a subject leaves a marker, and only if time takes it. Method: a table, each also with a node that
// is down while the records expire.
func TestWhatLeavesAMarker(t *testing.T) {
	long, forever := strings.Repeat("k", 3000), proposal("a", "v")
	for name, c := range map[string]struct {
		stream    config.Stream
		proposals []Proposal
		then      any
		want      string
		left      int64
	}{
		"the last of several": {proposals: []Proposal{brief("a"), brief("b"), brief("a")}, want: "a b a b! a!"},
		"an older one stays":  {proposals: []Proposal{forever, brief("a")}, want: "a a", left: 1},
		"a newer one stays":   {proposals: []Proposal{brief("a"), forever}, want: "a a", left: 1},
		"our own header":      {proposals: []Proposal{proposal("a", "v", record.HeaderTTL, "1s")}, want: "a a!"},
		"a purged key":        {proposals: []Proposal{proposal("a", "", nats.HeaderKVOperation, "PURGE", nats.HeaderTTL, "1")}, want: "a"},
		"a deleted key":       {proposals: []Proposal{proposal("a", "", nats.HeaderKVOperation, "DEL", nats.HeaderTTL, "1")}, want: "a a!"},
		"behind a marker": {proposals: []Proposal{proposal("a", "", nats.HeaderMarkerReason, "MaxAge", nats.HeaderTTL, "1h"), brief("a")},
			want: "a! a a!"},
		"purge":          {proposals: []Proposal{brief("a")}, then: Purge{}, want: "a"},
		"remove":         {proposals: []Proposal{brief("a")}, then: Remove{Offset: 0}, want: "a"},
		"a limit":        {stream: config.Stream{MaxRecords: 1}, proposals: []Proposal{brief("a"), brief("b")}, want: "a b b!"},
		"a long subject": {proposals: []Proposal{brief(long)}, want: long},
		"full": {stream: config.Stream{DiscardNew: true, MaxRecords: 1, MaxPerSubject: 1, DiscardNewPerSubject: true},
			proposals: []Proposal{brief("a")}, want: "a a!"},
		"room for one": {stream: config.Stream{DiscardNew: true, MaxBytes: 170}, proposals: []Proposal{forever, brief("b"), brief("c")},
			want: "a b c c!", left: 1},
	} {
		for _, down := range []time.Duration{0, time.Minute} {
			w := markingWorld(1, c.stream)
			if got[Published](t, w, Publish{Records: c.proposals}); c.then != nil {
				got[Removed](t, w, c.then)
			}
			if down > 0 {
				w.end(w.life)
				w.run(down, nil)
				w.begin()
			}
			w.run(patience, nil)
			same(t, name, w.story(), c.want)
			same(t, name+", left", got[Description](t, w, Describe{}).Records, c.left)
		}
	}
}

// Goal: a record lives as long as a marker at least, unless it replaces all of its subject. Method: a table.
func TestLeastTTL(t *testing.T) {
	for _, c := range []struct {
		perSubject int64
		ttl, want  string
	}{{0, "2s", "60"}, {2, "59", "60"}, {1, "2s", "2s"}, {0, "1m", "1m"}, {0, "never", "never"}, {0, "0", "0"}} {
		w := markingWorld(1, config.Stream{MaxPerSubject: c.perSubject})
		w.settings.Stream.MarkerTTL = time.Minute
		got[Published](t, w, Publish{Records: []Proposal{proposal("a", "v", nats.HeaderTTL, c.ttl)}})
		same(t, fmt.Sprint(c), string(header(&w.log[0].Record, nats.HeaderTTL)), c.want)
	}
}

// Goal: a marker hides nothing newer. Method: the subject is written, in each way, just before its record expires.
func TestMarkerYields(t *testing.T) {
	for name, c := range map[string]struct {
		write func(w *world)
		want  string
	}{
		"another door": {func(w *world) { w.produce("a", false) }, "a b a b!"},
		"a publish":    {func(w *world) { w.send(w.life, Publish{Records: []Proposal{proposal("a", "v")}}, func(any) {}) }, "a b a b!"},
		"committed":    {func(w *world) { w.produce("a", true); w.run(patience, nil); w.endTransaction(false) }, "a b a b!"},
		"aborted":      {func(w *world) { w.produce("a", true); w.run(patience, nil); w.endTransaction(true) }, "a b a! b!"},
	} {
		for seed := range uint64(8) {
			w := markingWorld(seed, config.Stream{})
			got[Published](t, w, Publish{Records: []Proposal{brief("a"), brief("b")}})
			w.run(time.UnixMilli(w.log[0].TimestampMs+999).Sub(w.now), nil)
			c.write(w)
			w.run(patience, nil)
			same(t, name, w.story(), c.want)
			same(t, name+", left", got[Description](t, w, Describe{}).Records, int64(strings.Count(c.want, "a ")-1))
		}
	}
}

// Goal: a marker is written once, wherever an incarnation ends. Method: a crash and a change of the leader after each event from
// the lapse on.
func TestMarkerOnce(t *testing.T) {
	for events := range 40 {
		w := markingWorld(uint64(events), config.Stream{MaxPerSubject: 1})
		got[Published](t, w, Publish{Records: []Proposal{brief("a")}})
		w.untilLapsed()
		left := events / 2
		w.run(patience, func() bool { left--; return left < 0 })
		if events%2 == 0 {
			w.restart()
		} else {
			w.depose()
		}
		w.run(patience, nil)
		same(t, fmt.Sprint("log ", events), w.story(), "a a!")
	}
}

// Goal: subjects that expire together share appends, a round at a time, also where each append may push records out. Method: more
// than a block of them, in a stream that is full.
func TestManyMarkers(t *testing.T) {
	const n = 5 * markersAtOnce
	w := markingWorld(1, config.Stream{MaxRecords: n})
	w.eager = true
	var p Publish
	for i := range n {
		p.Records = append(p.Records, brief(fmt.Sprint(i)))
	}
	got[Published](t, w, p)
	w.appends = 0
	w.untilLapsed()
	w.run(2*markEvery, func() bool { return w.life.pub.bytes > 200*markersAtOnce })
	same(t, "markers and appends", []int{strings.Count(w.story(), "!"), w.appends}, []int{n, 5})
}

// Goal: markers that cannot be written hold up no publish, and their records go in the end. Method: each way to keep them out.
func TestMarkersKeptOut(t *testing.T) {
	set := func(w *world, change func(*config.Stream)) {
		s := *w.settings.Stream
		change(&s)
		w.configure(settingsOf(&s))
	}
	for name, keepOut := range map[string]func(w *world){
		"a transaction": func(w *world) {
			w.produce("x", true)
			w.run(time.Second, nil)
			began := w.now
			fill(t, w, "y")
			same(t, "the publish is prompt", w.now.Sub(began) < markEvery, true)
			same(t, "meanwhile", got[Description](t, w, Describe{}).Records, int64(1))
			w.run(markTimeout, nil)
		},
		"retention":  func(w *world) { w.start = 1; w.restart() },
		"turned off": func(w *world) { set(w, func(s *config.Stream) { s.MarkerTTL = 0 }) },
		"sealed":     func(w *world) { set(w, func(s *config.Stream) { s.Sealed = true }) },
	} {
		w := markingWorld(1, config.Stream{})
		got[Published](t, w, Publish{Records: []Proposal{brief("a")}})
		keepOut(w)
		w.run(patience, nil)
		same(t, name, []int{strings.Count(w.story(), "!"), int(got[Description](t, w, Describe{}).Records)}, []int{0, 0})
	}
}

// Goal: markers that lose against another gateway give way to a publish, and come when it pauses. Method: a foreign record each
// 100 µs.
func TestMarkersOnABusyLog(t *testing.T) {
	w := markingWorld(1, config.Stream{})
	got[Published](t, w, Publish{Records: []Proposal{brief("a")}})
	w.run(990*time.Millisecond, nil)
	w.eager = true
	for i := range 2000 {
		w.at(w.now.Add(time.Duration(i)*100*time.Microsecond), func() { w.produce("x", false) })
	}
	w.untilLapsed()
	began := w.now
	fill(t, w, "y")
	same(t, "prompt, and markers", []any{w.now.Sub(began) < 50*time.Millisecond, strings.Count(w.story(), "!")}, []any{true, 0})
	w.run(patience, nil)
	same(t, "markers", strings.Count(w.story(), "!"), 1)
}
