//go:build node || integration

package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
)

// world is a node in fake time, as somebody sees it.
type world struct {
	t   *testing.T
	ctx context.Context
	who caller.Who
	*running
}

type running struct {
	config cluster.Config
	m      *clustertest.Node
	far    *far
	log    sharedText
}

type sharedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *sharedText) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *sharedText) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func withMember(t *testing.T, c cluster.Config, f func(w world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		t.Cleanup(cancel) // after the node has closed
		w := world{t: t, ctx: ctx, running: &running{config: c, far: &far{}}}
		w.config.DataDir, w.config.Logger = t.TempDir(), slog.New(slog.NewTextHandler(&w.log, nil))
		if c.Connect == nil {
			w.config.Connect = &worker.Config{}
		}
		w.config.Connect.Plugins = append(w.config.Connect.Plugins, w.far.plugins()...)
		w.m = clustertest.StartRestartable(t, w.config)
		f(w)
	})
}

// start closes the node, and starts it again with what its configuration is now.
func (w world) start() {
	w.t.Helper()
	w.m.Restart(w.config)
}

func (w world) api() *worker.Worker { return w.m.Connect() }

func (w world) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w world) equal(got any, want string) {
	w.t.Helper()
	if text := fmt.Sprint(got); text != want {
		w.t.Fatalf("got  %s\nwant %s\nthe log:\n%s", text, want, &w.log)
	}
}

func (w world) has(text any, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(text), part) {
			w.t.Fatalf("%q is not in\n%v", part, text)
		}
	}
}

func (w world) refused(err error, code fault.Code, parts ...string) {
	w.t.Helper()
	var f *fault.Error
	if !errors.As(err, &f) || f.Code != code {
		w.t.Fatalf("got %v (%v), want %v", err, fault.CodeOf(err), code)
	}
	w.has(err, parts...)
}

// failed is the error of a call with one more result.
func failed[A any](_ A, err error) error { return err }

// becomes waits until something prints as wanted.
func (w world) becomes(get func() any, want string) {
	w.t.Helper()
	got := get()
	for d := time.Millisecond; d < time.Minute && fmt.Sprint(got) != want; d += d / 2 {
		<-time.After(d)
		got = get()
	}
	w.equal(got, want)
}

// settings reads "key=value key=value".
func settings(text string) map[string]string {
	all := map[string]string{}
	for _, pair := range strings.Fields(text) {
		key, v, _ := strings.Cut(pair, "=")
		all[strings.Replace(key, "class", "connector.class", 1)] = v
	}
	return all
}

func (w world) try(name, text string) error {
	return failed(w.api().Create(w.ctx, w.who, report.Create{Name: name, Config: settings(text)}))
}

func (w world) create(name, text string) {
	w.t.Helper()
	w.ok(w.try(name, text))
}

func (w world) put(name string, config map[string]string) error {
	_, _, err := w.api().Put(w.ctx, w.who, name, config)
	return err
}

func (w world) patch(name, key, v string) error {
	return failed(w.api().Patch(w.ctx, w.who, name, map[string]*string{key: &v}))
}

func (w world) remove(name string, keep bool) []string {
	w.t.Helper()
	deleted, err := w.api().Delete(w.ctx, w.who, name, keep)
	w.ok(err)
	return deleted.Warnings
}

func (w world) status(name string) report.Status {
	w.t.Helper()
	s, err := w.api().Status(w.ctx, w.who, name)
	w.ok(err)
	return s
}

// is waits for the state of a connector, followed by those of its tasks.
func (w world) is(name, want string) {
	w.t.Helper()
	w.becomes(func() any {
		s := w.status(name)
		states := string(s.Connector.State)
		for _, t := range s.Tasks {
			states += " " + string(t.State)
		}
		return states
	}, want)
}

func (w world) json(v any, err error) string {
	w.t.Helper()
	w.ok(err)
	b, err := json.Marshal(v)
	w.ok(err)
	return string(b)
}

func (w world) produce(topic string, values ...string) {
	w.t.Helper()
	_, err := w.m.Client().EnsureTopic(w.ctx, client.NewTopic{Name: topic, Partitions: 1})
	w.ok(err)
	for _, v := range values {
		w.ok(failed(w.m.Client().Produce(w.ctx, client.Record{Topic: topic, Value: []byte(v)})))
	}
}

func (w world) topics() (names []string) {
	all, err := w.m.Client().Topics(w.ctx)
	w.ok(err)
	for _, t := range all {
		names = append(names, t.Name)
	}
	return names
}

// records reads a topic to its end; one that is not there has none.
func (w world) records(topic string) (all []client.Record) {
	w.t.Helper()
	if !slices.Contains(w.topics(), topic) {
		return nil
	}
	k := w.m.Client().Consumer()
	defer k.Close()
	w.ok(k.Assign(w.ctx, topic, client.FromEarliest()))
	ends, err := k.Ends(w.ctx)
	for w.ok(err); !k.Reached(ends); {
		polled, err := k.Poll(w.ctx)
		w.ok(err)
		for _, r := range polled {
			all = append(all, r.Clone())
		}
	}
	return all
}

// holds waits until a topic has these values.
func (w world) holds(topic, want string) {
	w.t.Helper()
	w.becomes(func() any {
		var values []string
		for _, r := range w.records(topic) {
			values = append(values, string(r.Value))
		}
		return strings.Join(values, " ")
	}, want)
}

// taken waits until the sinks have written these values.
func (w world) taken(want string) {
	w.t.Helper()
	w.becomes(func() any { return w.far.written.String() }, want+" ")
}
