//go:build integration

package main

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: the last session of the user is played, each move when it is due and not before, also over a crash that takes the rows.
// Method: the test driver and its clock.
func TestPlayback(t *testing.T) {
	topo, err := Playback()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	then := d.Now().AddDate(0, -6, 0)
	topologytest.Send(d, Moves, "ada", Move{"an earlier session", then.Add(-time.Hour)})
	topologytest.Send(d, Moves, "ada", Move{"enters", then})
	topologytest.Send(d, Moves, "grace", Move{"waves", then})
	topologytest.Send(d, Moves, "ada", Move{"leaves", then.Add(2 * time.Second)})
	topologytest.Send(d, Requests, "ada", Request{"R2", 2})
	d.Advance(tick)
	topologytest.Expect(d, Rooms, topologytest.P("R2", "enters"))
	d.Advance(900 * time.Millisecond)
	d.LoseState()
	topologytest.ExpectNone(d, Rooms)
	d.Advance(200 * time.Millisecond)
	topologytest.Expect(d, Rooms, topologytest.P("R2", "leaves"))
	if left := topologytest.StoreAll(d, Cues); len(left) > 0 {
		t.Errorf("cues are left: %v", left)
	}
}
