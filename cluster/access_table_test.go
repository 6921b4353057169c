//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

// accessOf sends requests about users, ACLs and quotas to a node's port, and waits for the responses.
type accessOf struct{ m *Member }

func waitedFor[A any](ask func(deadline time.Time, done func(A))) A {
	answer := make(chan A, 1)
	ask(time.Now().Add(time.Minute), func(a A) { answer <- a })
	return <-answer
}

func (a accessOf) users(c ...access.UserChange) []error {
	return waitedFor(func(d time.Time, done func([]error)) { a.m.cluster.AlterUsers(broker.Who{}, c, d, done) })
}

func (a accessOf) create(r ...access.Rule) []error {
	return waitedFor(func(d time.Time, done func([]error)) { a.m.cluster.CreateRules(broker.Who{}, r, d, done) })
}

func (a accessOf) delete(f ...access.Filter) []broker.DeletedRules {
	return waitedFor(func(d time.Time, done func([]broker.DeletedRules)) { a.m.cluster.DeleteRules(broker.Who{}, f, d, done) })
}

func (a accessOf) quotas(validateOnly bool, c ...access.QuotaChange) []error {
	return waitedFor(func(d time.Time, done func([]error)) { a.m.cluster.AlterQuotas(broker.Who{}, c, validateOnly, d, done) })
}

func (a accessOf) table() *permit.Table { return a.m.table.Load().Access }

func (a accessOf) all() []any {
	return []any{a.table().Users(), a.table().Rules(access.Filter{}), a.table().Quotas()}
}

// readingRules returns ACLs that let a user read count topics, whose names have at least the given length.
func readingRules(user string, count, bytes int) (rules []access.Rule) {
	for i := range count {
		rules = append(rules, access.Rule{
			Principal: access.UserPrefix + user, Host: "*", Permission: access.Allow, Operation: access.Read, Kind: access.Topic,
			Name: fmt.Sprintf("%05d%s", i, strings.Repeat("t", bytes)), Pattern: access.Literal,
		})
	}
	return rules
}

func passwordFor(name string) access.UserChange {
	key := []byte(strings.Repeat("k", 32))
	return access.UserChange{Name: name, Set: []access.Credential{
		{Mechanism: access.ScramSHA256, Iterations: 4096, Salt: []byte{0xff, 0}, StoredKey: key, ServerKey: key},
	}}
}

func codesAre(t *testing.T, what string, errs []error, want ...fault.Code) {
	t.Helper()
	if !slices.EqualFunc(errs, want, func(err error, c fault.Code) bool { return fault.CodeOf(err) == c }) {
		t.Errorf("%s: %v, want %v", what, errs, want)
	}
}

// changesAt makes and removes something of each kind, and looks at the node's own table as soon as it has a response.
func changesAt(t *testing.T, a accessOf) {
	name, ok := fmt.Sprint("user-", a.m.ID()), fault.None
	nobody := access.UserChange{Name: "nobody", Remove: []access.Mechanism{access.ScramSHA256}}
	codesAre(t, "users", a.users(passwordFor("twice"), nobody, passwordFor("\xff"), passwordFor(name), passwordFor("twice")),
		fault.DuplicateResource, fault.ResourceNotFound, fault.UnacceptableCredential, ok, fault.DuplicateResource)
	if users, err := a.m.cluster.DescribeUsers(broker.Who{}); err != nil || len(users) != int(a.m.ID()) ||
		!reflect.DeepEqual(a.table().User(name).Credentials, passwordFor(name).Set) {
		t.Errorf("users: %v, %v", users, err)
	}

	quota := func(of string, rate float64) access.QuotaChange {
		return access.QuotaChange{Entity: access.Entity{User: access.Party{Name: of}}, Set: map[string]float64{access.FetchBytes: rate}}
	}
	for _, validateOnly := range []bool{true, false} {
		codesAre(t, "quotas", a.quotas(validateOnly, quota("other", math.NaN()), quota(name, 7)), fault.InvalidRequest, ok)
		if _, _, limited := a.table().Limit(name, "", access.FetchBytes); limited == validateOnly {
			t.Errorf("only validated %v, limited %v", validateOnly, limited)
		}
	}

	rules := readingRules(name, 300, 2000) // three entries
	rules[200].Host = "no address"
	want := slices.Repeat([]fault.Code{ok}, len(rules))
	want[200] = fault.InvalidRequest
	codesAre(t, "rules", a.create(rules...), want...)
	q := access.Question{User: name, Operation: access.Read, Resource: access.Resource{Kind: access.Topic, Name: rules[299].Name}}
	if e, err := a.m.cluster.Explain(broker.Who{}, q); err != nil || !e.Allowed {
		t.Errorf("the last rule: %v, %v", e.Allowed, err)
	}
	mine := access.Filter{Principal: rules[0].Principal}
	first := access.Filter{Principal: mine.Principal, Name: rules[0].Name}
	gone := a.delete(mine, access.Filter{Name: "\xff"}, first, access.Filter{Name: "x"})
	codesAre(t, "filters", []error{gone[0].Err, gone[1].Err, gone[2].Err, gone[3].Err}, ok, fault.InvalidRequest, ok, ok)
	if left, err := a.m.cluster.DescribeRules(broker.Who{}, mine); err != nil || len(left) > 0 ||
		!slices.Equal(gone[0].Rules, slices.Delete(rules, 200, 201)) || len(gone[2].Rules) != 1 || len(gone[3].Rules) > 0 {
		t.Errorf("%d rules went, %d are left: %v", len(gone[0].Rules), len(left), err)
	}
	codesAre(t, "a rule that stays", a.create(readingRules(name, 1, 1)...), ok)
}

// Goal: each node of three changes users, ACLs and quotas, and has the change when it answers; the changes wait for an upgrade,
// outlive the first node, and reach one that restarts and a new one. Method: a cluster in fake time.
func TestAccessInThree(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		t := w.t
		w.runsBuild(ctx, 10) // the last without them
		codesAre(t, "with an earlier build", accessOf{w.member(2)}.users(passwordFor("a")), fault.UnsupportedVersion)
		w.runsBuild(ctx, peers.Versions().Newest)
		for n := 1; n <= 3; n++ {
			changesAt(t, accessOf{w.member(n)})
		}
		w.start(4)
		w.stop(1)
		w.until("a change without the first node", func() bool { return accessOf{w.member(2)}.users(passwordFor("late"))[0] == nil })
		w.start(1)
		want := accessOf{w.member(2)}.all()
		for _, n := range []int{1, 3, 4} {
			w.until("the same table", func() bool { return reflect.DeepEqual(accessOf{w.member(n)}.all(), want) })
		}
	})
}

// Goal: a node that begins with a snapshot has all users with their incarnations, ACLs and quotas. Method: enough bytes of ACLs
// that the log takes a snapshot, and a user after it.
func TestAccessInSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	life := func(f func(accessOf) []error) []any {
		m, err := Start(t.Context(), Config{DataDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(errors.Join(f(accessOf{m})...), m.Close()); err != nil {
			t.Fatal(err)
		}
		return accessOf{m}.all()
	}
	quota := access.QuotaChange{Entity: access.Entity{ClientID: access.Party{Default: true}}, Set: map[string]float64{access.RequestTime: 0.5}}
	want := life(func(a accessOf) []error {
		return slices.Concat(a.users(passwordFor("before")), a.quotas(false, quota), a.create(readingRules("before", 4300, 4000)...),
			a.users(passwordFor("behind")))
	})
	i, err := engine.Open(engine.Options{Dir: filepath.Join(dir, datadir.LogFolder), BallastBytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	_, rows, err := i.Load(membership.FirstReplica)
	if err := errors.Join(err, i.Close()); err != nil || !slices.ContainsFunc(rows, func(r state.Row) bool {
		return r.Kind == partition.RowMachine && len(r.Value) > 15<<20
	}) {
		t.Fatalf("there is no snapshot with the rules: %v", err)
	}
	if got := life(func(accessOf) []error { return nil }); !reflect.DeepEqual(got, want) {
		t.Errorf("the node has other rules, or users %v and quotas %v", got[0], got[2])
	}
}
