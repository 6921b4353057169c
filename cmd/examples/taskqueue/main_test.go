//go:build integration

package main

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: a task that fails holds up only its customer, whose queue goes on after a dead letter. Method: the test driver, whose
// clock stands still until it is moved.
func TestQueue(t *testing.T) {
	topo, err := Queue()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	topologytest.SendBatch(d, Tasks, tasks...)
	topologytest.Expect(d, Finished, topologytest.P("bob", Done{"open account", 1}),
		topologytest.P("cyd", Done{"open account", 1}), topologytest.P("cyd", Done{"send invoice", 1}))
	d.Advance(time.Second)
	topologytest.Expect(d, Finished, topologytest.P("ada", Done{"open account", 3}),
		topologytest.P("ada", Done{"send invoice", 1}), topologytest.P("bob", Done{"close account", 2}))
	topologytest.Expect(d, DeadLetters, topologytest.P("cyd", Task{"bake a cake", 0}), topologytest.P("bob", Task{"send invoice", 99}))
}
