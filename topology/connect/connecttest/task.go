package connecttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// readTimeout bounds the wait for records.
const readTimeout = time.Minute

// Task returns the only task of a connector named "test". It has an empty directory of its own and no Cluster. Invalid settings
// fail the test.
func Task(t testing.TB, p connect.Plugin, c connect.Config) connect.Task {
	t.Helper()
	for key := range c {
		known := func(k connect.Key) bool {
			return k.Name == key || k.Prefix && len(connect.Config{key: ""}.Below(k.Name)) > 0
		}
		if !slices.ContainsFunc(p.Keys, known) && key != "connector.class" {
			t.Fatalf("%s has no setting %s", p.Name, key)
		}
	}
	given := c
	if c = c.Below(""); p.Adapt != nil {
		p.Adapt(c)
	}
	c, problems := connect.Settle(p.Keys, c)
	if len(problems) == 0 && p.Validate != nil {
		problems = p.Validate(c)
	}
	if len(problems) > 0 {
		t.Fatalf("the settings of %s: %v", p.Name, problems)
	}
	dir := t.TempDir()
	return connect.Task{
		Connector: "test", Count: 1, Config: c, Logger: slog.New(slog.DiscardHandler), Now: time.Now, Dial: dial,
		Written: func(key string) bool { return given[key] != "" },
		Files:   func() (*os.Root, error) { return os.OpenRoot(dir) },
		Program: func(name string) (connect.Program, error) {
			return connect.Program{}, fmt.Errorf("no program %q is allowed", name)
		},
	}
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, fmt.Errorf("%s is not on loopback", address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// Reading drives one attempt of a source task.
type Reading struct {
	connect.Source

	// Positions are the source offsets after all records that Next has returned.
	Positions map[string]connect.Position

	t       testing.TB
	waiting []connect.Record
	moved   map[string]connect.Position
	closed  bool
}

// Read opens a source after the source offsets in from, which may be nil. The source is closed when the test ends, if not before.
func Read(t testing.TB, p connect.Plugin, task connect.Task, from map[string]connect.Position) *Reading {
	t.Helper()
	r := &Reading{Source: p.Source(task), Positions: map[string]connect.Position{}, t: t, moved: map[string]connect.Position{}}
	maps.Copy(r.Positions, from)
	t.Cleanup(func() { _ = r.Close() })
	if err := r.Open(t.Context(), connect.Resume{Positions: maps.Clone(from)}); err != nil {
		t.Fatalf("opening %s: %v", p.Name, err)
	}
	return r
}

// Next waits for n records, or for the end of the source. It fails the test if a source offset decreases.
func (r *Reading) Next(n int) []connect.Record {
	r.t.Helper()
	var got []connect.Record
	for deadline := time.Now().Add(readTimeout); len(got) < n; {
		if len(r.waiting) == 0 {
			var err error
			if r.waiting, err = r.Read(r.t.Context()); errors.Is(err, io.EOF) {
				break
			} else if err != nil || time.Now().After(deadline) {
				r.t.Fatalf("%d of %d records have come: %v", len(got), n, err)
			}
			continue
		}
		next := r.waiting[0]
		r.waiting = r.waiting[1:]
		if r.move(next); next.Topic != "" {
			got = append(got, next)
		}
	}
	return got
}

func (r *Reading) move(next connect.Record) {
	r.t.Helper()
	p := next.Position
	if p.Where == "" {
		return
	}
	if last, ok := r.Positions[p.Where]; ok && (p.At.Compare(last.At) < 0 || p.At == last.At && next.Topic != "") {
		r.t.Fatalf("source offset %v of %s follows %v", p.At, p.Where, last.At)
	}
	r.Positions[p.Where], r.moved[p.Where] = p, p
	if p.Gone {
		delete(r.Positions, p.Where)
	}
}

// Ack acknowledges all records that Next has returned.
func (r *Reading) Ack() {
	r.t.Helper()
	if err := r.Acked(r.t.Context(), slices.Collect(maps.Values(r.moved))); err != nil {
		r.t.Fatalf("acknowledging: %v", err)
	}
	clear(r.moved)
}

// Close closes the source. Later calls do nothing.
func (r *Reading) Close() error {
	if r.closed {
		return nil
	}
	r.closed = true
	return r.Source.Close()
}
