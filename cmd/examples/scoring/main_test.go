//go:build integration

package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: the scores are those of the example's output, and take a small part of the time that one call after the other would.
// Method: the test driver, with the model itself and calls that take their time on its clock.
func TestScoring(t *testing.T) {
	m := fit(past)
	topo, err := Scoring(func(_ context.Context, p Payment) (float64, error) { return m.risk(features(p)), nil })
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo, topologytest.Partitions(partitions),
		topologytest.CallTime(func(topologytest.Call) time.Duration { return latency }))
	topologytest.SendBatch(d, Payments, payments()...)
	d.Advance(20 * latency)
	var got strings.Builder
	report(&got, topologytest.Read(d, Scores))
	if want, err := os.ReadFile("testdata/output.txt"); err != nil || got.String() != string(want) {
		t.Errorf("%v, got\n%s", err, &got)
	}
}

// Goal: the service gives the model's score, and what it refuses is a dead letter without a second attempt. Method: the test
// driver, whose clock stands still, with the service.
func TestService(t *testing.T) {
	m, good := model{-4, 1, 1, 1}, Payment{Number: 1, Euros: 20, Km: 3}
	s := serve(m)
	defer s.Close()
	topo, err := Scoring(s.risk)
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	topologytest.Send(d, Payments, "card", Payment{Euros: -5})
	topologytest.Send(d, Payments, "card", good)
	topologytest.Expect(d, Scores, topologytest.P("card", Score{good, m.risk(features(good))}))
	if dead := d.DeadLetters(); len(dead) != 1 {
		t.Errorf("dead letters: %v", dead)
	}
}
