//go:build node || integration

package runner_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: in any sink, a rejected change holds up only its topic, and a skip dead-letters only that change. Method: the target rejects the
// second of three changes; another topic is filled when the status says so.
func TestSkipOfARejectedChange(t *testing.T) { skipChange(t, connect.Unfit(errBad), 0) }

// Goal: the same after an error that blames no record. Method: the same, after attempts that fail.
func TestSkipOfAFailingChange(t *testing.T) { skipChange(t, errBad, 3) }

func skipChange(t *testing.T, rejection error, failures int) {
	w := newWorld(t, 1)
	other := w.name + "-other"
	w.writeChanges("gone", 0, 3, 1)
	w.fill(other, 100, 1, 1)
	there := &target{refuse: func(records []connect.Record) error {
		if find(records, changeValue(1)) >= 0 {
			return rejection
		}
		return nil
	}}
	has := func(value string) (so bool) {
		there.locked(func() { so = there.got[value] > 0 })
		return so
	}
	l := w.attempt(there.plugin())
	l.Topics = []string{w.name, other}
	for range failures {
		w.ends(l, errBad)
	}
	attempt := w.start(l)
	w.until("the warning", func() bool { return strings.Contains(fmt.Sprint(l.Progress.Status().Warnings), w.name+" 0 1`") })
	w.fill(other, 101, 1, 1)
	w.until("the other topic", func() bool { return has("101") })
	if w.must(attempt.stop()); has(changeValue(2)) {
		t.Error("a later change has overtaken")
	}

	part := connect.Partition{Topic: w.name}
	if _, err := runner.NewSkip(w.Context(), l, connect.Place{Partition: part, Offset: 3}); err == nil {
		t.Error("a record that does not exist is skipped")
	}
	skip, err := runner.NewSkip(w.Context(), l, connect.Place{Partition: part, Offset: 1})
	w.must(err)
	l.Errors.Skips = []runner.Skip{skip}
	attempt = w.start(l)
	w.until("all is committed", func() bool { return w.committed(l) == 5 })
	w.must(attempt.stop())
	if dead := w.deadLetters(); len(dead) != 1 || string(dead[0].Value) != changeValue(1) || !has(changeValue(2)) {
		t.Errorf("%d dead letters", len(dead))
	}
}

// Goal: an error that blames no record comes to name the one that causes it. Method: six attempts on 600 records, and then the skip.
func TestSkipAfterRetriableErrors(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 600, 1)
	there := &target{refuse: func(records []connect.Record) error {
		if find(records, "411") >= 0 {
			return errBad
		}
		return nil
	}}
	l := w.attempt(there.plugin())
	for range 5 {
		w.ends(l, errBad)
	}
	if err := w.run(l); !strings.Contains(fmt.Sprint(err), w.name+" 0 411`") || w.committed(l) != 411 {
		t.Fatalf("at offset %d: %v", w.committed(l), err)
	}
	skip, err := runner.NewSkip(w.Context(), l, connect.Place{Partition: connect.Partition{Topic: w.name}, Offset: 411})
	w.must(err)
	l.Errors.Skips = []runner.Skip{skip}
	attempt := w.start(l)
	w.until("all is committed", func() bool { return w.committed(l) == 600 })
	if w.must(attempt.stop()); len(w.deadLetters()) != 1 || len(there.got) != 599 {
		t.Errorf("the target has %d records", len(there.got))
	}
}

// Goal: an outage leaves a batch whole, and so keeps its idempotency key. Method: two errors of any kind, and many failures to connect.
func TestOutageSplitsNoBatch(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	failure := errBad
	there := &target{refuse: func(records []connect.Record) error {
		if len(records) != 10 {
			t.Errorf("a batch of %d", len(records))
		}
		return failure
	}}
	l := w.attempt(there.plugin())
	for i := range 6 {
		if w.ends(l, errBad); i > 0 {
			failure = &net.OpError{Op: "dial", Err: errBad}
		}
	}
}
