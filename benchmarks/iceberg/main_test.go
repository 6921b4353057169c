//go:build integration

package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the program runs to completion. Method: tiny sizes, without Apache's sink, whose three JVMs take minutes.
func TestQuick(t *testing.T) {
	var out strings.Builder
	c := settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, binary: harness.Binary(t), memory: "2GiB"}
	c.parts = strings.TrimSuffix(allParts, ",apache")
	err := run(c, &out)
	if t.Log(&out); strings.Contains(out.String(), "# left out") {
		t.Skip("DuckDB is not in $CI_TOOLS")
	}
	if err != nil || strings.Count(out.String(), "# ratio ") != 5 || strings.Contains(out.String(), ": none") {
		t.Fatalf("there are not five ratios: %v", err)
	}
}

// Goal: the check of a table finds a stale row. Method: it expects a record that was never produced.
func TestCheckFindsStaleRow(t *testing.T) {
	c := settings{Settings: measure.Settings{Dir: t.TempDir()}, binary: harness.Binary(t)}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	passed := false
	err := standalone.Run(func(tb *standalone.TB) error {
		n := (&bench{settings: c, TB: tb}).startNode()
		orders := n.newTopic(ctx, "orders", true)
		n.produce(ctx, orders, 10, added)
		n.drain(ctx, orders, 10, 0, func() { n.connect(orders, shortInterval) })
		_, err := orders.record(changed(orders))
		passed = err == nil
		n.b.check(n, tableOf(orders), orders)
		return nil
	})
	if errors.Is(err, standalone.ErrMissing) {
		t.Skip(err)
	}
	if !passed || err == nil || !strings.Contains(err.Error(), "INVALID") {
		t.Fatalf("the stale row goes unnoticed: %v", err)
	}
}

func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}
