//go:build node || integration

package runner_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// envelopes decodes an operation as its change event.
type envelopes struct{ text }

func (envelopes) Decode(_ string, op []byte) (data.Value, error) {
	row := data.Object{{Name: "photo", Value: []byte{0xff}}}
	return data.Value{Tree: data.Object{{Name: "before", Value: row}, {Name: "after", Value: row}, {Name: "op", Value: string(op)}}}, nil
}

// discarder takes values of any type.
type discarder struct{ taker }

func (discarder) Write(context.Context, []connect.Record) error { return nil }

var discarding = connect.Plugin{Name: "target", Sink: func(connect.Task) connect.Sink { return discarder{taker{&target{}}} }}

// writeOperations writes an operation of one key for each letter, and a tombstone for 0.
func (w *world) writeOperations(ops string) {
	var records []connect.Record
	for _, op := range ops {
		r := connect.Record{Topic: w.name, Key: data.Text("k")}
		if op != '0' {
			r.Value = data.Text(string(op))
		}
		records = append(records, r)
	}
	filler := runner.Attempt{Port: member, Task: connect.Task{Connector: "filler"}, Key: text{}, Value: text{}}
	w.must(runner.Deliver(w.Context(), filler, records))
}

// Goal: a sink that keeps rows warns of a dropped update or deletion, also in its next attempt, until its offsets are set.
func TestSinkWarnsOfFilteredChanges(t *testing.T) {
	const warning = "a transform has dropped updates or deletions of topic"
	for _, c := range []struct {
		dropped          string
		appends, isStale bool
	}{{"u", false, true}, {"d0", false, true}, {"u", true, false}, {"c", false, false}, {"d", false, false}, {"0", false, false},
		{"Unwrap", false, false}, {"EventRouter", false, false}} {
		t.Run(c.dropped, func(t *testing.T) {
			w := newWorld(t, 1)
			w.writeOperations("cud0")
			attempt := func() runner.Attempt {
				l := w.attempt(discarding)
				l.Key, l.Value, l.WarnsOfFiltered = text{}, envelopes{}, func(string) bool { return !c.appends }
				return l
			}
			l := attempt()
			l.Transform = func(r *connect.Record) (bool, error) {
				op := "0"
				if r.StoredValue != nil {
					op = string(r.StoredValue)
				}
				return !strings.Contains(c.dropped, op), nil
			}
			if len(c.dropped) > 2 {
				l.Chain, _ = transform.NewChain(connect.Config{
					"transforms": "t", "transforms.t.type": c.dropped, "transforms.t.delete.tombstone.handling.mode": "drop",
				}, transform.BuiltIn())
				l.Transform = func(r *connect.Record) (bool, error) {
					if op := string(r.StoredValue); op == "c" || op == "u" { // an outbox would reject these
						return true, nil
					}
					return l.Chain.Apply(r)
				}
			}
			first := w.start(l)
			w.until("it has committed all", func() bool { return w.committed(l) == 4 })
			w.must(first.stop())
			next := attempt()
			if w.opened(next, 0); warns(l, warning) != c.isStale || warns(next, warning) != c.isStale {
				t.Fatalf("warnings %q, then %q", l.Progress.Status().Warnings, next.Progress.Status().Warnings)
			}
			accepting := attempt()
			accepting.WarnsOfFiltered = nil
			if warnings := w.opened(accepting, 0).Warnings; len(warnings) > 0 {
				t.Error(warnings)
			}
			at := connect.Place{Partition: connect.Partition{Topic: w.name}, Offset: 4}
			w.must(runner.AlterPositions(w.Context(), attempt(), runner.Positions{Sink: []connect.Place{at}}))
			if warnings := w.opened(attempt(), 0).Warnings; len(warnings) > 0 {
				t.Error(warnings)
			}
		})
	}
}

// Goal: a sink that keeps rows warns of changed keys, also in its next attempt, until its offsets are set. A router by name is the control.
func TestSinkWarnsOfRekeyedRows(t *testing.T) {
	const warning = "a transform has changed the key, the identifying fields or the topic of records"
	for _, c := range []struct {
		kind           string
		appends, warns bool
	}{{"TimestampRouter", false, true}, {"TimestampRouter", true, false}, {"RegexRouter", false, false}} {
		t.Run(c.kind, func(t *testing.T) {
			w := newWorld(t, 1)
			w.writeOperations("cud0")
			attempt := func() runner.Attempt {
				l := w.attempt(discarding)
				l.Key, l.Value, l.WarnsOfRekeyed = text{}, envelopes{}, func(string) bool { return !c.appends }
				l.Chain, _ = transform.NewChain(connect.Config{
					"transforms": "t", "transforms.t.type": c.kind, "transforms.t.regex": ".+", "transforms.t.replacement": "other",
				}, transform.BuiltIn())
				l.Transform = l.Chain.Apply
				return l
			}
			l, next := attempt(), attempt()
			first := w.start(l)
			w.until("it has committed all", func() bool { return w.committed(l) == 4 })
			w.must(first.stop())
			if w.opened(next, 0); warns(l, warning) != c.warns || warns(next, warning) != c.warns {
				t.Fatalf("warnings %q, then %q", l.Progress.Status().Warnings, next.Progress.Status().Warnings)
			}
			at := connect.Place{Partition: connect.Partition{Topic: w.name}, Offset: 4}
			w.must(runner.AlterPositions(w.Context(), attempt(), runner.Positions{Sink: []connect.Place{at}}))
			if warnings := w.opened(attempt(), 0).Warnings; len(warnings) > 0 {
				t.Error(warnings)
			}
		})
	}
}

// binarySource has one record with bytes that are no text.
type binarySource struct{ topic string }

func (*binarySource) Open(context.Context, connect.Resume) error      { return nil }
func (*binarySource) Acked(context.Context, []connect.Position) error { return nil }
func (*binarySource) Close() error                                    { return nil }

func (s *binarySource) Read(ctx context.Context) ([]connect.Record, error) {
	if topic := s.topic; topic != "" {
		s.topic = ""
		return []connect.Record{{Topic: topic, Key: data.Bytes([]byte{0xff}), Value: data.Text("c")}}, nil
	}
	idle, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	<-idle.Done()
	return nil, nil
}

// Goal: a source's warning outlasts a crash after its records, which are not transformed again. Method: the attempt ends before it stores
// its source offset, and the next has no transform. A step without a warning is the control.
func TestWarningOfStepOutlastsCrash(t *testing.T) {
	for id, isMasked := range map[string]bool{"4111111111111111": true, "4111111111111112": false} {
		t.Run(id, func(t *testing.T) {
			w := newWorld(t, 1)
			source := w.script(1, 10).plugin()
			first := crashing(w.attempt(source))
			first.Chain, _ = transform.NewChain(connect.Config{"transforms": "m", "transforms.m.type": "MaskPattern"}, transform.BuiltIn())
			first.Transform = func(*connect.Record) (bool, error) { // the converter takes only text
				return first.Chain.Apply(&connect.Record{Value: data.Value{Tree: data.Object{{Name: "id", Value: id}}}})
			}
			w.ends(first, errCrash)
			w.has(w.name, 10, 0)
			next := w.attempt(source)
			if w.ends(next, nil); warns(next, `field "id" has a number`) != isMasked {
				t.Errorf("%s: %q", id, next.Progress.Status().Warnings)
			}
			w.has(w.name, 10, 0)
		})
	}
}

// Goal: the warning of a step is in the status of a source and of a sink. That of the sink outlasts its attempt, and ends after an hour.
func TestWarningsOfSteps(t *testing.T) {
	w := newWorld(t, 1)
	masking := func(l runner.Attempt, kind string) runner.Attempt {
		l.Chain, _ = transform.NewChain(connect.Config{"transforms": "m", "transforms.m.type": kind}, transform.BuiltIn())
		l.Transform = l.Chain.Apply
		return l
	}
	plugin := connect.Plugin{Name: "binary", Source: func(connect.Task) connect.Source { return &binarySource{w.name} }}
	source := masking(w.attempt(plugin), "MaskPattern$Key")
	source.Transform = func(r *connect.Record) (bool, error) {
		defer func() { r.Key = data.Value{} }() // the converter takes only text
		return source.Chain.Apply(r)
	}
	running := w.start(source)
	w.until("the source warns", func() bool {
		return warns(source, "transform m: a key or value has bytes") && source.Progress.Status().Out == 1
	})
	w.must(running.stop())

	const warning = `transform m: field "photo" has bytes that are not UTF-8`
	sink := masking(w.attempt(discarding), "MaskPattern")
	sink.Value = envelopes{}
	running = w.start(sink)
	w.until("the sink warns", func() bool { return warns(sink, warning) && w.committed(sink) == 1 })
	w.must(running.stop())
	for hours, want := range []int{1, 0} {
		later := time.Duration(hours) * time.Hour
		if got := w.opened(w.attempt(discarding), later).Warnings; len(got) != want {
			t.Errorf("after %v: %q", later, got)
		}
	}
}

// Goal: a field that no record has had is in the status of a sink, but is no incident that the next attempt inherits.
func TestWarningOfUnknownField(t *testing.T) {
	w := newWorld(t, 1)
	w.ends(w.attempt(w.script(1, 10).plugin()), nil)
	sink := w.attempt(discarding)
	sink.Chain, _ = transform.NewChain(connect.Config{
		"transforms": "m", "transforms.m.type": "MaskField", "transforms.m.fields": "emial",
	}, transform.BuiltIn())
	sink.Transform = func(*connect.Record) (bool, error) { // the converter gives only text
		return sink.Chain.Apply(&connect.Record{Value: data.Value{Tree: data.Object{{Name: "email", Value: "a@b.org"}}}})
	}
	running := w.start(sink)
	w.until("the sink warns", func() bool { return warns(sink, `has had a field "emial"`) })
	w.must(running.stop())
	if got := w.opened(w.attempt(discarding), 0).Warnings; len(got) > 0 {
		t.Errorf("without the transform: %q", got)
	}
}

// Goal: a dropped plain record or tombstone is a warning where it would have replaced a row, and only there.
func TestSinkWarnsOfFilteredPlainRecords(t *testing.T) {
	for _, c := range []struct {
		policy, ops      string
		upserts, isStale bool
	}{{"compact", "u", false, true}, {"compact", "0", false, true}, {"delete", "u", true, true}, {"delete", "u0", false, false}} {
		t.Run(c.policy+c.ops, func(t *testing.T) {
			w := newWorld(t, 1, "cleanup.policy="+c.policy)
			w.writeOperations(c.ops)
			l := w.attempt(discarding)
			l.Key, l.Value, l.WarnsOfFiltered = text{}, text{}, func(string) bool { return true }
			l.Upserts = func(bool) bool { return c.upserts }
			l.Transform = func(*connect.Record) (bool, error) { return false, nil }
			running := w.start(l)
			w.until("it has committed all", func() bool { return int(w.committed(l)) == len(c.ops) })
			if w.must(running.stop()); warns(l, "a transform has dropped") != c.isStale {
				t.Errorf("warnings %q", l.Progress.Status().Warnings)
			}
		})
	}
}

// keyFinder finds a key in its first Write.
type keyFinder struct {
	discarder
	key   string
	found []string
}

func (f *keyFinder) Write(context.Context, []connect.Record) error {
	f.found = []string{f.key}
	return nil
}

func (f *keyFinder) FoundKeys(string) []string { return f.found }

var blankPhoto = connect.Transform{Name: "BlankPhoto", New: func(connect.Config) (connect.Step, []connect.Problem) {
	return func(r *connect.Record) (bool, error) {
		r.Value = data.Value{Tree: data.Object{{Name: "photo", Value: "none"}}}
		return true, nil
	}, nil
}}

// Goal: a sink warns of a changed field that only its target names as the key, even if it has a single record. Another key is the control.
func TestSinkWarnsOfKeysThatItFinds(t *testing.T) {
	for key, want := range map[string]bool{"photo": true, "id": false} {
		t.Run(key, func(t *testing.T) {
			w := newWorld(t, 1)
			w.writeOperations("c")
			l := w.attempt(connect.Plugin{Name: "target", Sink: func(connect.Task) connect.Sink {
				return &keyFinder{discarder: discarder{taker{&target{}}}, key: key}
			}})
			l.Key, l.Value, l.WarnsOfRekeyed = text{}, envelopes{}, func(string) bool { return true }
			settings := connect.Config{"transforms": "t", "transforms.t.type": blankPhoto.Name}
			l.Chain, _ = transform.NewChain(settings, []connect.Transform{blankPhoto})
			l.Transform = l.Chain.Apply
			attempt := w.start(l)
			w.until("it has committed all", func() bool { return w.committed(l) == 1 })
			w.must(attempt.stop())
			if warns(l, "the identifying fields") != want {
				t.Error(l.Progress.Status().Warnings)
			}
		})
	}
}
