//go:build node || integration

package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// world is a node with helpers for applications and their traces.
type world struct{ testNode }

func startTraced(t *testing.T, c cluster.Config) *world {
	t.Helper()
	c.CommitInterval, c.Logger = 10*time.Millisecond, slog.New(slog.DiscardHandler)
	return &world{open(t, c)}
}

// await polls until got returns want.
func (w *world) await(want string, got func() string) {
	w.t.Helper()
	w.poll(want, func() (string, bool) {
		is := got()
		return is, is == want
	})
}

func textTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String, serde.String)
}

func (w *world) addTopics(partitions int, names ...string) {
	w.t.Helper()
	for _, name := range names {
		_, err := w.Client().CreateTopic(w.t.Context(), client.NewTopic{Name: name, Partitions: partitions})
		check(w.t, err)
	}
}

// run runs a topology until the test ends, and returns when this node tells of it.
func (w *world) run(b *topology.Builder) {
	w.t.Helper()
	topo, err := b.Build()
	check(w.t, err)
	ended := make(chan error, 1)
	go func() { ended <- w.Run(w.t.Context(), topo) }()
	w.t.Cleanup(func() {
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
			w.t.Log(err)
		}
	})
	w.await("<nil>", func() string {
		_, err := w.AppReport(topo.App())
		return fmt.Sprint(err)
	})
}

// write returns the place of a new record, as "topic/partition@offset".
func (w *world) write(r client.Record) string {
	w.t.Helper()
	at, err := w.Client().Produce(w.t.Context(), r.At(r.Partition))
	check(w.t, err)
	return place(r.Topic, r.Partition, at)
}

func place(topic string, p record.Partition, at record.Offset) string {
	return fmt.Sprintf("%s/%d@%d", topic, p, at)
}

func lineRecord(value string) client.Record {
	return client.Record{Topic: "lines", Key: []byte("k"), Value: []byte(value)}
}

// ask returns the status and the body of a response, which it also decodes unless into is nil.
func (w *world) ask(method, path string, into any) string {
	w.t.Helper()
	r, err := http.NewRequestWithContext(w.t.Context(), method, "http://"+w.HTTPAddr()+path, nil)
	check(w.t, err)
	way := w.http
	if !strings.HasPrefix(path, "/api/") {
		way = w.plain
	}
	a, err := way.Do(r)
	check(w.t, err)
	body, err := io.ReadAll(a.Body)
	check(w.t, errors.Join(err, a.Body.Close()))
	if into != nil && (a.StatusCode != http.StatusOK || json.Unmarshal(body, into) != nil) {
		w.t.Fatalf("%s: %s %s", path, a.Status, body)
	}
	return fmt.Sprint(a.StatusCode, " ", string(body))
}

func (w *world) says(method, path string, want ...string) {
	w.t.Helper()
	got := w.ask(method, path, nil)
	for _, part := range want {
		if !strings.Contains(got, part) {
			w.t.Errorf("%s %s: %s\nlacks %s", method, path, got, part)
		}
	}
}

func tracePath(at string) string {
	return "/api/v1/topics/" + strings.NewReplacer("/", "/partitions/", "@", "/records/").Replace(at) + "/trace"
}

// traceOf returns what the only application that reads a record has done with it, in words, and the places of its outputs.
func (w *world) traceOf(at string) (words string, outputs []string) {
	w.t.Helper()
	var answer struct{ Applications []trace.Record }
	if text := w.ask("GET", tracePath(at), &answer); len(answer.Applications) != 1 {
		w.t.Fatalf("%s: %s", at, text)
	}
	r := answer.Applications[0]
	var steps []string
	for _, s := range r.Steps {
		step := strings.TrimSpace(fmt.Sprintf("%s %d>%d %s %s", s.Node, s.In, s.Out, s.Fate, s.Why))
		if s.Released {
			step = "then " + step
		}
		steps = append(steps, step)
	}
	for _, o := range r.Outputs {
		outputs = append(outputs, place(o.Topic, o.Partition, o.Offset))
	}
	return strings.TrimSpace(r.State + ": " + strings.Join(steps, ", ")), outputs
}

// follow waits for a trace, and returns its outputs.
func (w *world) follow(at, want string) (outputs []string) {
	w.t.Helper()
	w.await(want, func() (words string) {
		if words, outputs = w.traceOf(at); strings.HasPrefix(words, "done") && words != want {
			w.t.Fatalf("%s: got\n%s\nwant\n%s", at, words, want)
		}
		return words
	})
	return outputs
}

// report is what all nodes have counted of an application.
func (w *world) report(name string) (r app.Report) {
	w.t.Helper()
	w.ask("GET", "/apps/"+name, &r)
	return r
}

// counts waits until the operators of an application have counted so much, and the topics behind a semicolon.
func (w *world) counts(name, want string) {
	w.t.Helper()
	w.await(want, func() string {
		r := w.report(name)
		var nodes, topics []string
		for _, o := range r.Operators {
			nodes = append(nodes, fmt.Sprintf("%s %d>%d", o.Node, o.In, o.Out))
		}
		for _, t := range slices.Concat(r.Inputs, r.Outputs) {
			topics = append(topics, fmt.Sprint(t.Topic, " ", t.Records))
		}
		return strings.Join(nodes, ", ") + "; " + strings.Join(topics, ", ")
	})
}

// counting counts the words of lines. Lines with # are dropped, those with ! go elsewhere, and one with ? is a dead letter.
func counting() *topology.Builder {
	b, named := topology.NewBuilder("w", topology.OnError(topology.DeadLetter.Always)), topology.Named
	lines := topology.TryFilter(topology.From(b, textTopic("lines"), named("read")),
		func(_ context.Context, r topology.Record[string, string]) (bool, error) {
			if strings.Contains(r.Value, "?") {
				return false, errors.New("a question")
			}
			return true, nil
		}, named("check"))
	loud, calm := lines.FilterNot(func(_, v string) bool { return strings.Contains(v, "#") }, named("drop")).
		Branch(func(_, v string) bool { return strings.Contains(v, "!") }, named("part"))
	topology.MapValues(loud, strings.ToUpper, named("shout")).To(textTopic("loud"), named("alarm"))
	topology.GroupBy(topology.FlatMapValues(calm, strings.FieldsSeq, named("split")), serde.String, func(_, v string) string { return v }).
		Count(topology.KV("n", serde.String, serde.Int64), named("count")).ToStream(named("changes")).
		To(topology.NewTopic("counts", serde.String, serde.Int64), named("write"))
	return b
}
