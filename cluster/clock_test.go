//go:build node || integration

package cluster

import (
	"testing"
	"time"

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
		var k clocks
		for i, s := range c.others {
			k.heard(now, map[record.MemberID]time.Duration{record.MemberID(i + 2): s})
		}
		if got := k.ahead(now); got != c.ahead {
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
	var k clocks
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
		news := k.heard(now, skewsOf(1, []controller.MemberState{
			{Member: 1, Ahead: beat.ours}, {Member: 2, Ahead: beat.second}, {Member: 3, Ahead: beat.third},
		}))
		if ahead := k.ahead(now); news != beat.news || ahead != beat.ahead {
			t.Errorf("beat %d: ahead by %v, news: %v", i, ahead, news)
		}
	}
	if k.heard(now, skewsOf(1, []controller.MemberState{{Member: 2, Ahead: day}})) {
		t.Error("the clocks were compared with one that nobody has heard")
	}
}

// Goal: our clock is not trusted from the moment at which it is set, until most others are set too. Method: set it, and receive
// the others' readings one by one, first as they were and then set.
func TestOwnClockIsSet(t *testing.T) {
	for _, by := range []time.Duration{day, -day} {
		var k clocks
		k.heard(time.Now(), map[record.MemberID]time.Duration{2: 0, 3: 0})
		now := setBy(t, time.Now(), by)
		expect := func(when string, want time.Duration) {
			if ahead := k.ahead(now); (ahead - want).Abs() >= minSkew {
				t.Errorf("set by %v, %s: ahead by %v", by, when, ahead)
			}
		}
		expect("before a beat", by)
		k.heard(now, map[record.MemberID]time.Duration{2: -by})
		expect("with the third node away", by)
		k.heard(now, map[record.MemberID]time.Duration{2: 0})
		expect("with the second set too", 0)
	}
}
