package clocks

import (
	"testing"
	"time"
	"unsafe"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: one wrong clock of three is outvoted, wherever it is, and of two the earlier counts. Method: the result on each of them.
func TestClocks(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		others []time.Duration // less ours
		ahead  time.Duration
	}{
		"alone":                 {nil, 0},
		"all right":             {[]time.Duration{20 * time.Millisecond, -300 * time.Millisecond}, 0},
		"ours is a day ahead":   {[]time.Duration{-day, -day}, day},
		"ours is a day behind":  {[]time.Duration{day, day}, -day},
		"another is ahead":      {[]time.Duration{day, 0}, 0},
		"one of two is ahead":   {[]time.Duration{day}, 0},
		"ours, of two, is":      {[]time.Duration{-day}, day},
		"two of five are wrong": {[]time.Duration{day, -day, 0, 0}, 0},
	} {
		var k Tracker
		for i, s := range c.others {
			k.Heard(now, map[record.MemberID]time.Duration{record.MemberID(i + 2): s})
		}
		if got := k.Ahead(now); got != c.ahead {
			t.Errorf("%s: ahead by %v, want %v", name, got, c.ahead)
		}
	}
}

// Goal: a clock that is set while nodes run counts from the next heartbeat on, and small differences between heartbeats are
// ignored.
// Method: the clock readings that the controller receives from three nodes, the first of which is this one; its clock is set a
// day ahead, then back.
func TestClockIsSet(t *testing.T) {
	now := time.Now()
	var k Tracker
	for i, beat := range []struct {
		ours, second, third time.Duration // as the controller receives them
		news                bool
		ahead               time.Duration
	}{
		{0, 0, 2 * time.Millisecond, false, 0},
		{day, 0, 0, true, day},
		{day + time.Second, time.Second, 0, false, day},
		{day, 0, day, true, 0}, // the third as well: now the second is wrong
		{-time.Second, 0, 0, false, 0},
	} {
		news := k.Heard(now, SkewsOf(1, []controller.MemberState{
			{Member: 1, Ahead: beat.ours}, {Member: 2, Ahead: beat.second}, {Member: 3, Ahead: beat.third},
		}))
		if ahead := k.Ahead(now); news != beat.news || ahead != beat.ahead {
			t.Errorf("beat %d: ahead by %v, news: %v", i, ahead, news)
		}
	}
	if k.Heard(now, SkewsOf(1, []controller.MemberState{{Member: 2, Ahead: day}})) {
		t.Error("the clocks were compared with one that nobody has heard")
	}
}

// Goal: our clock is not trusted from the moment at which it is set, until most others are set too. Method: set it, and receive
// the others' readings one by one, first as they were and then set.
func TestOwnClockIsSet(t *testing.T) {
	for _, by := range []time.Duration{day, -day} {
		var k Tracker
		k.Heard(time.Now(), map[record.MemberID]time.Duration{2: 0, 3: 0})
		now := setBy(t, time.Now(), by)
		expect := func(when string, want time.Duration) {
			if ahead := k.Ahead(now); (ahead - want).Abs() >= minSkew {
				t.Errorf("set by %v, %s: ahead by %v", by, when, ahead)
			}
		}
		expect("before a beat", by)
		k.Heard(now, map[record.MemberID]time.Duration{2: -by})
		expect("with the third node away", by)
		k.Heard(now, map[record.MemberID]time.Duration{2: 0})
		expect("with the second set too", 0)
	}
}

const day = 24 * time.Hour

// setBy is a time of time.Now as it is read on a machine whose clock was set: the wall clock has moved, and the monotonic
// one has not. Package time has no way to make one.
func setBy(t testing.TB, now time.Time, by time.Duration) time.Time {
	set := now
	*(*uint64)(unsafe.Pointer(&set)) += uint64(by/time.Second) << 30 // seconds stand above 30 bits of nanoseconds
	if set.Sub(now) != 0 || set.UnixMilli()-now.UnixMilli() != by.Milliseconds() {
		t.Errorf("%v set by %v is not %v: time.Time has another form", now, by, set)
	}
	return set
}
