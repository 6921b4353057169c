package stream

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// allowRollups changes the setting of an origin, and lets its index follow.
func (w *world) allowRollups(on bool) {
	w.run(time.Second, nil)
	w.configure(settingsOf(&config.Stream{AllowRollup: on}))
	w.run(time.Second, nil)
}

func (w *world) rollUp(kind string) {
	w.produceRecord(proposal("k", "", nats.HeaderRollup, kind).Record, false)
}

// Goal: a rollup removes records in a copy exactly if it has in the origin. Method: the copy has three records, and is down while the
// origin gets a rollup with the setting off or on, loses the older records, changes the setting, and restarts.
func TestRollupActsAsInOrigin(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		for _, kind := range []string{"all", "sub"} {
			for allowed, records := range map[bool]int64{false: 4, true: 1} {
				rules.AllowRollup = true
				s := caughtUp(rules)
				s.end(s.life)
				origin := s.origins["a"]
				origin.allowRollups(allowed)
				origin.rollUp(kind)
				origin.allowRollups(!allowed)
				origin.ask(Purge{Before: 3})
				origin.restart()
				s.restart()
				s.pass(3 * time.Second)
				same(t, fmt.Sprintf("records after %s, allowed: %t", kind, allowed), s.life.index.Records(), records)
				s.reports(t, "")
			}
		}
	}
}

// Goal: the origin knows each rollup's outcome, however often the setting changes. Method: a rollup of a subject of its own after each
// change, and a restart; a Tail, and the Find of a backup.
func TestRollupOutcomesLast(t *testing.T) {
	w := newWorld(1, &config.Stream{})
	for n := range 5 {
		w.allowRollups(n%2 == 1)
		w.produceRecord(proposal(strconv.Itoa(n), "", nats.HeaderRollup, "sub").Record, false)
	}
	w.allowRollups(true)
	w.restart()
	same(t, "inert for a backup", got[Found](t, w, Find{By: FindNextToCopy, Limit: 9}).Inert, []record.Offset{0, 2, 4})
	a := got[Tailed](t, w, Tail{Limit: 9})
	same(t, "inert", a.Inert, []record.Offset{0, 2, 4})
	a.Fill([]record.Record{w.log[0].Record, w.log[1].Record})
	same(t, "headers", []int{len(a.Records[0].Headers), len(a.Records[1].Headers), len(w.log[0].Headers)}, []int{0, 1, 1})
}

// Goal: a rollup that 0.3.0 has indexed removes nothing in a copy, which says so. Method: rows without that of the rollups; the row is
// allowed while the origin runs, or after its restart.
func TestRollupOfEarlierRelease(t *testing.T) {
	for restarts, report := range map[bool]string{false: "", true: "release 0.3.0"} {
		rules := mirrorOfA
		rules.AllowRollup = true
		s := caughtUp(rules)
		s.end(s.life)
		origin, settings := s.origins["a"], settingsOf(&config.Stream{AllowRollup: true})
		settings.StoresRollups = false
		origin.configure(settings)
		origin.rollUp("all")
		origin.run(3*time.Second, nil)
		if origin.rows["iu"] != nil {
			t.Error("the row is stored before every node knows it")
		}
		if restarts {
			origin.restart()
		}
		origin.allowRollups(true)
		origin.restart()
		s.restart()
		s.pass(3 * time.Second)
		same(t, "the copy keeps its records", s.life.index.Records() == 4, restarts)
		s.reports(t, report)
	}
}

// Goal: a rollup of 0.3.0 is reported only by a copy in which it would have removed something. Method: a copy that is down while the
// origin gets the rollup; it has the three records of subject k, or is new.
func TestRollupOfEarlierReleaseNamesNothing(t *testing.T) {
	renames := []config.Mapping{{Source: "s.>", Destination: "s.x.>"}}
	renamed := config.Stream{Sources: []config.StreamSource{{Name: "a", Transforms: renames}}}
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA, renamed} {
		for _, c := range []struct {
			kind, key      string
			isNew, ignores bool
			perSubject     int64
			report         string
		}{
			{kind: "sub", key: "k", report: "release 0.3.0"}, {kind: "all", key: "other", report: "release 0.3.0"},
			{kind: "sub", key: "other"}, {kind: "sub", key: "k", perSubject: 1}, {kind: "all", key: "k", ignores: true},
			{kind: "sub", key: "k", isNew: true}, {kind: "all", key: "k", isNew: true},
		} {
			t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
				rules.AllowRollup, rules.MaxPerSubject = !c.ignores, c.perSubject
				s := newCopyingRun(1, &rules)
				if !c.isNew {
					s = caughtUp(rules)
				}
				s.end(s.life)
				s.origins["a"].rollUpAsEarlierRelease(proposal(c.key, "", nats.HeaderRollup, c.kind).Record)
				s.restart()
				s.pass(3 * time.Second)
				s.reports(t, c.report)
				same(t, "the copied header", string(header(&s.log[len(s.log)-1].Record, nats.HeaderRollup)), "")
			})
		}
	}
}

func (w *world) rollUpAsEarlierRelease(r record.Record) {
	settings := settingsOf(&config.Stream{AllowRollup: true})
	settings.StoresRollups = false
	w.configure(settings)
	w.run(time.Second, nil)
	w.produceRecord(r, false)
	w.run(3*time.Second, nil)
	w.restart()
	w.run(time.Second, nil)
}

// Goal: an update that allows rollups does not let the earlier ones act. Method: a stream without a checkpoint, which does not run.
func TestLateRollupsWithoutCheckpoint(t *testing.T) {
	w := newWorld(1, &config.Stream{})
	w.end(w.life)
	w.produce("k", false)
	w.rollUp("all")
	w.run(time.Second, nil)
	w.settings = settingsOf(&config.Stream{AllowRollup: true, LateRollups: true})
	w.restart()
	same(t, "inert", got[Tailed](t, w, Tail{Limit: 9}).Inert, []record.Offset{1})
	same(t, "records", w.life.index.Records(), int64(2))
	w.rollUp("all")
	w.run(3*time.Second, nil)
	w.restart()
	same(t, "records after a later rollup", got[Description](t, w, Describe{}).Records, int64(1))
}

// Goal: a rollup header that the stream ignores makes no room in it. Method: copies to a full subject that discards new records.
func TestIgnoredRollupMakesNoRoom(t *testing.T) {
	for kind, allowed := range map[string]bool{"sub": false, "invalid": true} {
		rules := sourceOfA
		rules.MaxPerSubject, rules.DiscardNew, rules.DiscardNewPerSubject, rules.AllowRollup = 3, true, true, allowed
		s := caughtUp(rules)
		s.origins["a"].allowRollups(true)
		s.origins["a"].rollUp(kind)
		s.pass(3 * time.Second)
		s.reports(t, "per subject exceeded")
	}
}

// lagging returns a source of subject k that has copied offset 0 and is down. Its origin then has other, k, other, k at 1 to 4.
func lagging(rules config.Stream, byQueue bool) (*copyingRun, *world) {
	source := config.StreamSource{Name: "a", Filter: "s.k"}
	if byQueue {
		source = config.StreamSource{Name: "a", Queue: "q"}
	}
	s := newCopyingRun(1, &config.Stream{})
	origin, settings := s.origins["a"], settingsOf(&rules)
	settings.StoresMissed = true
	origin.configure(settings)
	origin.ask(PutQueue{Name: "q", Config: queue.Config{Filters: []string{"s.k"}}})
	origin.ask(PutQueue{Name: "others", Config: queue.Config{Filters: []string{"s.other"}}})
	origin.produce("k", false)
	s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{source}}))
	s.pass(3 * time.Second)
	s.end(s.life)
	s.pass(2 * tailWait)
	for _, key := range []string{"other", "k", "other", "k"} {
		origin.produce(key, false)
	}
	origin.run(time.Second, nil)
	return s, origin
}

// resume starts the source again, hours after its origin has restarted.
func (s *copyingRun) resume() {
	s.pass(3 * time.Second)
	s.origins["a"].restart()
	s.pass(2 * queue.MissedFor)
	s.restart()
	s.pass(3 * time.Second)
}

// Goal: a source reports a purge or a deletion of messages that it has not copied, and no other. Method: each retention, with a consumer
// and without; the report must outlast a restart.
func TestDeletionsAreReported(t *testing.T) {
	for _, from := range []struct {
		retention config.Retention
		byQueue   bool
	}{{config.RetainWork, true}, {config.RetainInterest, true}, {config.RetainToLimits, true}, {config.RetainToLimits, false}} {
		for _, c := range []struct {
			removal any
			report  string
		}{
			{Purge{}, "up to 4 messages"}, {Purge{Filter: "s.k", Before: 3}, "has removed up to"}, {Remove{Offset: 4}, "up to 1 messages"},
			{Remove{Offset: 3}, ""}, {Purge{Before: 1}, ""},
		} {
			t.Run(fmt.Sprintf("%v %+v", from, c.removal), func(t *testing.T) {
				s, origin := lagging(config.Stream{Retention: from.retention}, from.byQueue)
				origin.ask(c.removal)
				s.resume()
				s.reports(t, c.report)
				s.restart()
				s.pass(3 * time.Second)
				s.reports(t, c.report)
			})
		}
	}
}

// Goal: a source reports a message whose time to live has ended before it was copied. Method: one between others, in an origin that runs
// or is down at that time.
func TestExpiredMessageIsReported(t *testing.T) {
	for _, runs := range []bool{true, false} {
		s, origin := lagging(config.Stream{AllowTTL: true}, false)
		origin.produceRecord(proposal("k", "", nats.HeaderTTL, "1m").Record, false)
		origin.produce("k", false)
		if runs {
			s.pass(2 * time.Minute)
		}
		s.resume()
		s.reports(t, "up to 1 messages")
	}
}

// Goal: the same holds if a delete marker replaces the message. Method: the only one of its subject, behind older ones.
func TestLapsedMessageIsReported(t *testing.T) {
	for _, runs := range []bool{true, false} {
		s, origin := lagging(config.Stream{AllowTTL: true, AllowRollup: true, MarkerTTL: 24 * time.Hour}, false)
		origin.produceRecord(proposal("alone", "", nats.HeaderTTL, "1m").Record, false)
		if runs {
			s.pass(2 * time.Minute)
		}
		s.resume()
		s.reports(t, "up to 1 messages")
	}
}

// Goal: a source reports that compaction may have removed a tombstone before it was copied. Method: a gap, while the source is down for
// longer than tombstones are kept, and for less.
func TestCompactedTombstoneIsReported(t *testing.T) {
	for kept, report := range map[time.Duration]string{time.Hour: "up to 1 messages", 24 * time.Hour: ""} {
		s := caughtUp(sourceOfA)
		origin := s.origins["a"]
		origin.settings.Compacted, origin.settings.TombstonesFor = true, kept
		origin.configure(origin.settings)
		s.pass(3 * tailWait)
		s.end(s.life)
		s.pass(2 * tailWait)
		origin.produce("deleted", false)
		origin.produce("k", false)
		origin.log[3].compacted = true
		s.resume()
		s.reports(t, report)
	}
}

// Goal: that holds for a tombstone that the origin's index still has, and each counts once. Method: the origin keeps running while the
// copy is down, or waits at its limit; compaction comes after the hour for which tombstones are kept. Later gaps are no losses.
func TestIndexedTombstoneIsReported(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		for _, polls := range []bool{false, true} {
			rules.MaxRecords, rules.DiscardNew = 3, true
			s := caughtUp(rules)
			origin := s.origins["a"]
			origin.settings.Compacted, origin.settings.TombstonesFor = true, time.Hour
			origin.configure(origin.settings)
			if s.pass(3 * tailWait); !polls {
				s.end(s.life)
			}
			s.pass(2 * tailWait)
			for _, key := range []string{"k", "deleted", "k", "deleted too", "k"} {
				origin.produce(key, false)
			}
			s.pass(90 * time.Minute)
			origin.log[4].compacted, origin.log[6].compacted = true, true
			rules.MaxRecords = 0
			if s.settings = settingsOf(&rules); polls {
				s.configure(s.settings)
			} else {
				s.restart()
			}
			s.pass(3 * tailWait)
			s.reports(t, "up to 2 messages")

			s.end(s.life)
			s.pass(2 * tailWait)
			origin.produce("k", false)
			origin.produce("k", false)
			origin.log[8].compacted = true
			s.restart()
			s.pass(3 * tailWait)
			s.reports(t, "up to 2 messages")
		}
	}
}

// Goal: no number of later deletions hides one. Method: more of another subject than the list has entries.
func TestManyDeletionsHideNone(t *testing.T) {
	s, origin := lagging(config.Stream{Retention: config.RetainWork}, true)
	origin.ask(Remove{Offset: 2})
	for range 2 * maxDeletions {
		origin.produce("other", false)
		origin.run(time.Second, nil)
		origin.ask(Purge{Filter: "s.other"})
	}
	same(t, "entries", len(origin.life.deletions), maxDeletions)
	s.resume()
	s.reports(t, "has removed up to")
}

// Goal: a source reports whatever takes messages from its consumer, however long ago, and not what other consumers finish. Method: each
// event while the source is down for longer than the consumer's own warning lasts.
func TestConsumerLossesAreReported(t *testing.T) {
	filtered := PutQueue{Name: "q", Config: queue.Config{Filters: []string{"s.k"}}}
	for name, c := range map[string]struct {
		event  func(*world)
		report string
	}{
		"another consumer": {func(w *world) { w.ask(DeleteQueue{Name: "others"}) }, ""},
		"limits": {func(w *world) {
			w.settings.Limits.MaxRecords = 1
			w.configure(w.settings)
		}, "up to 1 messages"},
		"reset": {func(w *world) { w.ask(ResetQueue{Name: "q", To: new(record.Offset(3))}) }, "up to 2 messages"},
		"replaced": {func(w *world) {
			w.ask(DeleteQueue{Name: "q"})
			w.ask(filtered)
		}, "replace consumer q"},
	} {
		t.Run(name, func(t *testing.T) {
			s, origin := lagging(config.Stream{Retention: config.RetainInterest}, true)
			c.event(origin)
			s.resume()
			s.reports(t, c.report)
		})
	}
}

// Goal: a source reports the messages that it acknowledges uncopied because its consumer has got another filter. Method: the update
// comes while a Tail waits with the old one.
func TestConsumerWithNewFilter(t *testing.T) {
	s, origin := lagging(config.Stream{Retention: config.RetainWork}, true)
	s.resume()
	origin.ask(PutQueue{Name: "q", Config: queue.Config{Filters: []string{"s.k", "s.new"}}})
	origin.produce("new", false)
	s.pass(3 * tailWait)
	if len(s.log) != 4 {
		s.reports(t, "up to 1 messages")
	}
}

// Goal: a source with a consumer reports no loss because of its own crash. Method: its saves fail while it passes other subjects.
func TestConsumerHearsOnlySavedPositions(t *testing.T) {
	s, origin := lagging(config.Stream{Retention: config.RetainWork}, true)
	s.resume()
	s.refusal = errLost
	origin.produce("other", false)
	s.pass(3 * tailWait)
	s.end(s.life)
	s.pass(time.Second)
	s.refusal = nil
	s.restart()
	s.pass(3 * time.Second)
	s.reports(t, "")
}

// Goal: a crash does not take a warning with it. Method: saves fail when a source finds that it has missed a message.
func TestWarningOutlastsCrash(t *testing.T) {
	s, origin := lagging(config.Stream{}, false)
	origin.ask(Remove{Offset: 2})
	s.refusal = errLost
	s.resume()
	s.end(s.life)
	s.pass(time.Second)
	s.refusal = nil
	s.restart()
	s.pass(3 * time.Second)
	same(t, "records", len(s.log), 2)
	s.reports(t, "up to 1 messages")
}
