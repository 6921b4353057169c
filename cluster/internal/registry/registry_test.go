//go:build node || integration

package registry_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// user has a registry on a real node, and can come between it and its appends.
type user struct {
	*client.Client
	t      *testing.T
	r      *registry.Registry
	now    time.Time
	around func(produce func() error) error // of the next append
}

func member(t *testing.T) *client.Client {
	return clustertest.Start(t, cluster.Config{DataDir: t.TempDir()}).Client()
}

func newUser(t *testing.T, c *client.Client) *user {
	u := &user{Client: c, t: t, now: time.Now()}
	u.r = registry.New(registry.Options{
		Client: u, Languages: map[schema.Type]schema.Language{schema.Avro: avro.Language{}},
		CatchUp: func(context.Context) error { return nil }, Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return u.now },
	})
	return u
}

func (u *user) ProduceAt(ctx context.Context, at client.Position, records ...client.Record) error {
	produce := func() error { return u.Client.ProduceAt(ctx, at, records...) }
	if around := u.around; around != nil {
		u.around = nil
		return around(produce)
	}
	return produce()
}

// do returns the response as text, or the code of the refusal.
func (u *user) do(decide func(*schema.Registry) (any, []schema.Row, error)) string {
	var answer any
	err := u.r.Write(u.t.Context(), func(s *schema.Registry) (rows []schema.Row, err error) {
		answer, rows, err = decide(s)
		return rows, err
	})
	if code := schema.CodeOf(err); code != 0 {
		return fmt.Sprint(code)
	}
	u.check(err)
	return fmt.Sprint(answer)
}

func (u *user) register(subject, doc string) string {
	return u.do(func(s *schema.Registry) (any, []schema.Row, error) {
		v, rows, err := s.Register(schema.Version{Subject: subject, Schema: schema.Schema{Text: `{"type":"int","doc":"` + doc + `"}`}})
		return v.ID, rows, err
	})
}

func (u *user) subjects() string {
	return u.do(func(s *schema.Registry) (any, []schema.Row, error) {
		return s.Subjects("", schema.NotDeleted), nil, nil
	})
}

func (u *user) is(got, want string) {
	u.t.Helper()
	if got != want {
		u.t.Errorf("got %.200s, want %.200s", got, want)
	}
}

func (u *user) check(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// Goal: a decision is written once, for the rows before it, whatever happens to its append. Method: two registries on one log.
// The latest version is deleted, which done twice would take two; the other registers before, or after, and the response is lost,
// or not.
func TestDecidedOnce(t *testing.T) {
	c := member(t)
	one, two := newUser(t, c), newUser(t, c)
	lost := fault.New(fault.NotLeader, "the answer is lost")
	for name, test := range map[string]struct {
		around     func(produce func() error, other func()) error
		gone, left string
	}{
		"overtaken":           {func(produce func() error, other func()) error { other(); return produce() }, "3", "[1 2]"},
		"lost, not written":   {func(func() error, func()) error { return lost }, "2", "[1]"},
		"lost, and overtaken": {func(_ func() error, other func()) error { other(); return lost }, "3", "[1 2]"},
		"lost, but written":   {func(produce func() error, _ func()) error { one.check(produce()); return lost }, "2", "[1]"},
		"lost, and followed":  {func(produce func() error, other func()) error { one.check(produce()); other(); return lost }, "2", "[1 3]"},
	} {
		one.register(name, "a")
		one.register(name, "b")
		one.around = func(produce func() error) error { return test.around(produce, func() { two.register(name, "c") }) }
		gone := one.do(func(s *schema.Registry) (any, []schema.Row, error) {
			return s.DeleteVersion(name, schema.Latest, false)
		})
		left := two.do(func(s *schema.Registry) (any, []schema.Row, error) {
			var numbers []schema.Number
			all, err := s.VersionsOf(name, schema.NotDeleted)
			for _, v := range all {
				numbers = append(numbers, v.Number)
			}
			return numbers, nil, err
		})
		one.is(name+": "+gone+" "+left, name+": "+test.gone+" "+test.left)
	}
}

// Goal: a topic that is another registry's, or would lose rows, is read and not written, until it is adopted. Method: a client makes
// it, writes to it, and does so again later.
func TestTopicOfOthers(t *testing.T) {
	u, ctx := newUser(t, member(t)), t.Context()
	u.is(u.subjects(), "[]")
	if _, err := u.Topic(ctx, registry.Topic); fault.CodeOf(err) != fault.UnknownTopicOrPartition {
		t.Fatalf("a question has made the topic: %v", err)
	}
	_, err := u.CreateTopic(ctx, client.NewTopic{Name: registry.Topic, Partitions: 2})
	u.check(err)
	u.is(u.subjects(), "50001")
	u.check(u.DeleteTopic(ctx, registry.Topic))
	_, err = u.CreateTopic(ctx, client.NewTopic{Name: registry.Topic, Partitions: 1})
	u.check(err)
	u.is(u.register("ours", "a"), "42205")
	for id := 7; id < 10; id += 2 {
		// In a transaction, as a mirror writes: its marker takes an offset.
		u.check(u.Transact(ctx, "mirror", func(tx *client.Tx) error {
			tx.ProduceAsync(ctx, client.Record{Topic: registry.Topic, Key: []byte("no row")}, nil)
			_, err := tx.Produce(ctx, client.Record{
				Topic: registry.Topic, Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"theirs","version":%d,"magic":1}`, id),
				Value: fmt.Appendf(nil, `{"id":%d,"schema":"{\"type\":\"int\",\"doc\":\"%d\"}"}`, id, id),
			})
			return err
		}))
		ends, err := u.Offsets(ctx, client.OffsetQuery{Topic: registry.Topic, TimestampMs: client.TimestampLatest})
		u.check(err)
		for k := u.reader(); k.Positions()[0].Offset < ends[0].Offset; { // until the marker is there
			_, err := k.Poll(ctx)
			u.check(err)
		}
		u.is(u.register("theirs", fmt.Sprint(id)), fmt.Sprint(id))
		u.is(u.register("ours", fmt.Sprint("new", id)), "42205")
		u.check(u.r.Adopt(ctx))
		u.is(u.register("ours", fmt.Sprint("new", id)), fmt.Sprint(id+1))
	}
	u.check(u.DeleteTopic(ctx, registry.Topic))
	u.is(u.subjects(), "[]")
	u.is(u.register("ours", "a"), "1")
}

func (u *user) reader() *client.Consumer {
	k := u.Consumer(client.ReadCommitted)
	u.t.Cleanup(k.Close)
	u.check(k.Assign(u.t.Context(), registry.Topic, client.FromEarliest()))
	return k
}

// Goal: a node that was not asked for long does not miss a tombstone that is gone since. Method: the rows of a subject and their
// tombstone are trimmed away behind the back of two registries. For the control no time has passed.
func TestTombstoneThatIsGone(t *testing.T) {
	c := member(t)
	writer, late, control := newUser(t, c), newUser(t, c), newUser(t, c)
	writer.register("gone", "a")
	late.is(late.subjects()+control.subjects(), "[gone][gone]")
	for _, forGood := range []bool{false, true} {
		writer.do(func(s *schema.Registry) (any, []schema.Row, error) { return s.DeleteSubject("gone", forGood) })
	}
	writer.register("stays", "b")
	writer.check(c.AlterConfigs(t.Context(), client.ConfigChange{Topic: registry.Topic, Set: map[string]string{"cleanup.policy": "delete"}}))
	_, err := c.DeleteRecords(t.Context(), registry.Topic, 0, 4)
	writer.check(err)
	late.now = late.now.Add(24 * time.Hour)
	late.is(late.subjects()+control.subjects(), "[stays][gone stays]")
}

// Goal: nothing more is parsed for who has gone, and what comes of that is no verdict. Method: the context ends during a question.
func TestAskerHasGone(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	err := newUser(t, member(t)).r.Read(ctx, func(s *schema.Registry) error {
		cancel()
		_, err := s.Parse(schema.Schema{Text: `"int"`})
		if err == nil {
			t.Error("it is parsed")
		}
		return err
	})
	if schema.CodeOf(err) != 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// Goal: the largest schemas can be stored and deleted, although no batch holds them all. Method: twelve versions of nearly 1 MiB.
func TestLargeSubject(t *testing.T) {
	c := member(t)
	u := newUser(t, c)
	u.do(func(s *schema.Registry) (any, []schema.Row, error) { return s.SetLevel(schema.Global, schema.None) })
	for i := range 12 {
		u.is(u.register("large", fmt.Sprint(i, strings.Repeat("x", schema.MaxSchemaBytes-100))), fmt.Sprint(i+1))
	}
	u.is(u.do(func(s *schema.Registry) (any, []schema.Row, error) { return s.DeleteSubject("large", false) }), "[1 2 3 4 5 6 7 8 9 10 11 12]")
	u.is(newUser(t, c).subjects(), "[]")
}
