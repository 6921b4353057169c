package connecttest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Batch returns records of partition 0 of a topic, starting at an offset, with timestamps one second apart. Each pair is
// "key=value", or "key" for a tombstone.
func Batch(topic string, from record.Offset, pairs ...string) []connect.Record {
	records := make([]connect.Record, len(pairs))
	for i, pair := range pairs {
		at := connect.Place{Partition: connect.Partition{Topic: topic}, Offset: from + record.Offset(i)}
		records[i] = connect.Record{Topic: topic, Place: at, Time: time.Unix(1_800_000_000+int64(at.Offset), 0)}
		key, value, has := strings.Cut(pair, "=")
		if key != "" {
			records[i].Key = data.Bytes([]byte(key))
		}
		if has {
			records[i].Value = data.Bytes([]byte(value))
		}
	}
	return records
}

// Pairs fails the test unless the records have the wanted keys and values, written as for Batch.
func Pairs(t testing.TB, records []connect.Record, want ...string) {
	t.Helper()
	var got []string
	for _, r := range records {
		var pair []byte
		if r.Key.Tree != nil {
			pair = data.AppendText(pair, r.Key)
		}
		if r.Value.Tree != nil {
			pair = data.AppendText(append(pair, '='), r.Value)
		}
		got = append(got, string(pair))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the records are %.200q, want %.200q", got, want)
	}
}

// Writing drives one attempt of a sink task.
type Writing struct {
	connect.Sink
	t testing.TB
}

// Write opens a sink, which is closed when the test ends.
func Write(t testing.TB, p connect.Plugin, task connect.Task) Writing {
	t.Helper()
	w := Writing{p.Sink(task), t}
	t.Cleanup(func() { _ = w.Close() })
	if err := w.Open(t.Context(), nil); err != nil {
		t.Fatalf("opening %s: %v", p.Name, err)
	}
	return w
}

// Put writes records, and fails the test unless the sink rejects exactly those with the given indexes.
func (w Writing) Put(records []connect.Record, refused ...int) {
	w.t.Helper()
	err := w.Write(w.t.Context(), records)
	refusals, only := errors.AsType[connect.Refused](err)
	var got []int
	for _, r := range refusals {
		got = append(got, r.Index)
	}
	if err != nil && !only || !slices.Equal(got, refused) {
		w.t.Fatalf("records %v are refused, want %v: %v", got, refused, err)
	}
}

// Blames validates and checks settings, and fails the test unless the first problem names key. Pass "" to expect no problem. It
// also fails if a problem reveals a secret.
func Blames(t testing.TB, p connect.Plugin, c connect.Config, key string) {
	t.Helper()
	c, problems := connect.Settle(p.Keys, c)
	if problems == nil && p.Validate != nil {
		problems = p.Validate(c)
	}
	if problems == nil && p.Check != nil {
		problems = p.Check(t.Context(), Task(t, p, c))
	}
	if append(problems, connect.Problem{})[0].Key != key {
		t.Errorf("%s finds %v, want a problem of %q", p.Name, problems, key)
	}
	for _, k := range p.Keys {
		shows := func(p connect.Problem) bool { return strings.Contains(p.Message, c[k.Name]) }
		if k.Type == connect.Secret && c[k.Name] != "" && slices.ContainsFunc(problems, shows) {
			t.Errorf("%s shows %s: %v", p.Name, k.Name, problems)
		}
	}
}
