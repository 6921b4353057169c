package schemasync

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// world is a fake of the other cluster, and a registry in memory. node_test.go has real nodes for both.
type world struct {
	*sitetest.Site
	t      *testing.T
	config connect.Config
}

func newWorld(t *testing.T) *world {
	return &world{sitetest.New(t), t, connect.Config{}}
}

// env is that of one of some tasks.
func (w *world) env(number, count int) *site.Env {
	task := connecttest.Task(w.t, connect.Plugin{Keys: append(Keys(), connect.Key{Name: site.KeyRefresh})}, maps.Clone(w.config))
	env := w.Env(task.Config)
	env.Task.Number, env.Task.Count, env.Task.Dial = number, count, task.Dial
	return env
}

func (w *world) run(number, count int) (_ *Syncer, stop func()) {
	s := New(w.env(number, count))
	return s, sitetest.Run(w.t, s)
}

// await fails the test unless records pass at last.
func (w *world) await(s *Syncer) {
	w.t.Helper()
	fetchedAt := w.Now()
	sitetest.Await(w.t, "records pass", func() bool { return s.Await(w.t.Context(), fetchedAt) == nil })
}

// holds fails the test unless records wait, with an error that has all texts.
func (w *world) holds(s *Syncer, texts ...string) {
	w.t.Helper()
	sitetest.Await(w.t, fmt.Sprintf("records wait for %q", texts), func() bool {
		return hasAll(fmt.Sprint(s.Await(w.t.Context(), w.Now())), append(texts, withoutSchemas)...)
	})
}

func hasAll(text string, parts ...string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

func (w *world) warns(s *Syncer, texts ...string) {
	w.t.Helper()
	sitetest.Await(w.t, fmt.Sprintf("a warning has %q", texts), func() bool { return sitetest.Warns(s, texts...) })
}

// here returns the versions of this cluster, as in "a/1=7 ~a/2=9", where "~" marks a soft deletion.
func (w *world) here() string {
	var words []string
	_ = w.Schemas.Write(func(r *schema.Registry) ([]schema.Row, error) {
		for _, v := range r.Versions("", schema.AlsoDeleted) {
			words = append(words, fmt.Sprintf("%s%s/%d=%d", map[bool]string{true: "~"}[v.Deleted], v.Subject, v.Number, v.ID))
		}
		return nil, nil
	})
	return strings.Join(words, " ")
}

func (w *world) level(subject string) (level schema.Level) {
	_ = w.Schemas.Write(func(r *schema.Registry) ([]schema.Row, error) { level = r.Level(subject); return nil, nil })
	return level
}

// register registers a schema here, and returns its ID or the code of the error.
func (w *world) register(subject, doc string) (id int) {
	err := w.Schemas.Write(func(r *schema.Registry) ([]schema.Row, error) {
		v, rows, err := r.Register(schema.Version{Subject: subject, Schema: schema.Schema{Text: documented(doc)}})
		id = int(v.ID)
		return rows, err
	})
	return max(id, int(schema.CodeOf(err)))
}

func (w *world) is(got, want any) {
	if w.t.Helper(); fmt.Sprint(got) != fmt.Sprint(want) {
		w.t.Fatalf("got %v, want %v", got, want)
	}
}

func (w *world) becomes(want string) {
	w.t.Helper()
	sitetest.Await(w.t, "this registry has "+want, func() bool { return w.here() == want })
}

func (w *world) plan() mirror.Plan {
	plan := mirror.Plan{Copied: map[string]int64{}}
	sitetest.Must(w.t, Plan(w.t.Context(), w.env(0, 1), &plan))
	return plan
}

// finds fails the test unless one finding has all texts.
func (w *world) finds(plan mirror.Plan, blocks bool, texts ...string) {
	w.t.Helper()
	for _, f := range plan.Findings {
		if f.Blocks == blocks && f.Remedy != "" && hasAll(f.What, texts...) {
			return
		}
	}
	w.t.Fatalf("no finding has %q: %+v", texts, plan.Findings)
}

func documented(doc string) string { return `{"type":"int","doc":"` + doc + `"}` }

// versionRow is a record of Confluent's registry. more are further fields of the value, each with a comma in front.
func versionRow(subject string, n, id int, doc, more string) [2]string {
	text, _ := json.Marshal(documented(doc))
	return [2]string{
		fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, n),
		fmt.Sprintf(`{"subject":%q,"version":%d,"id":%d,"schema":%s,"deleted":false%s}`, subject, n, id, text, more),
	}
}

func tombstone(row [2]string) [2]string { return [2]string{row[0]} }

func (w *world) createTopic() {
	sitetest.Must(w.t, w.Source.CreateTopic(registryTopic, 1, nil))
}

// write appends keys and values to the other registry's topic. An empty value is a tombstone.
func (w *world) write(rows ...[2]string) {
	w.t.Helper()
	c := w.NewClient() // the topic may be a new one
	defer c.Close()
	for _, row := range rows {
		r := &kgo.Record{Topic: registryTopic, Key: []byte(row[0])}
		if row[1] != "" {
			r.Value = []byte(row[1])
		}
		sitetest.Must(w.t, c.ProduceSync(w.t.Context(), r).FirstErr())
	}
}
