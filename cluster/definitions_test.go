//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/metadata"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// notesNamed are the given number of new definitions of the kind "note", with bodies that are no text.
func notesNamed(prefix string, count, bytes int) (changes []definition.Change) {
	for i := range count {
		changes = append(changes, definition.Change{Definition: definition.Definition{
			Kind: "note", Name: fmt.Sprintf("%s%03d", prefix, i), Body: []byte(strings.Repeat("\xff", bytes)),
			Owner: definition.Owner{Name: "ü", Host: "::1", Life: 1<<63 + 1},
		}})
	}
	return changes
}

func notesOf(m *Member) []definition.Definition {
	all, _ := m.metadata.Definitions("note")
	return all
}

// definesAt writes a definition, fails to write it again, and looks at the node's own table as soon as it has a response.
func definesAt(ctx context.Context, t *testing.T, m *Member) {
	prefix := fmt.Sprint("of-", m.ID())
	before, news := m.metadata.Definitions("note")
	err := m.metadata.Define(ctx, notesNamed(prefix, 1, 3))
	want, after := notesNamed(prefix, 1, 3)[0].Definition, notesOf(m)
	want.Version = uint64(m.ID())
	if err != nil || len(after) != int(m.ID()) || len(before) >= len(after) || !reflect.DeepEqual(after[len(after)-1], want) {
		t.Fatalf("node %d has %+v: %v", m.ID(), after, err)
	}
	<-news
	codesAre(t, "refusals", []error{
		m.metadata.Define(ctx, notesNamed(prefix, 2, 3)), m.metadata.Define(ctx, notesNamed("\xff", 1, 3)),
		m.metadata.Define(ctx, notesNamed("x", 1, 1<<20)),
		m.metadata.Define(ctx, nil),
	}, fault.ConditionFailed, fault.InvalidRequest, fault.PolicyViolation, fault.None)
	if got := notesOf(m); !reflect.DeepEqual(got, after) {
		t.Errorf("refused requests have left %+v", got)
	}
}

// Goal: each node of three defines, and has the change when it answers; definitions wait for an upgrade, come by the hundred,
// outlive the first node, and reach one that restarts. Method: a cluster in fake time.
func TestDefinitionsInThree(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		t := w.t
		w.runsBuild(ctx, 11) // the last without them
		codesAre(t, "with an earlier build", []error{w.member(2).metadata.Define(ctx, notesNamed("a", 1, 1))}, fault.UnsupportedVersion)
		w.runsBuild(ctx, peers.Versions().Newest)
		for n := 1; n <= 3; n++ {
			definesAt(ctx, t, w.member(n))
		}
		w.stop(1)
		many := notesNamed("many", 500, 8000)
		if err := errors.Join(w.member(2).metadata.Define(ctx, many), w.member(3).metadata.Define(ctx, notesNamed("z", 1, 1))); err != nil {
			t.Fatal(err)
		}
		w.start(1)
		want := notesOf(w.member(3))
		for n := 1; n <= 2; n++ {
			w.until("the same table", func() bool { return len(notesOf(w.member(n))) == 504 })
			if !reflect.DeepEqual(notesOf(w.member(n)), want) {
				t.Errorf("node %d has other definitions", n)
			}
		}
	})
}

// Goal: a request whose response is lost is applied once, and not mistaken for another caller's. Method: fake time; nothing gets
// from the controller to the node that asks, until that has given up its first attempt.
func TestDefinitionWithoutAnswer(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		for n := 1; n <= 3; n++ { // a node that has received a response knows the controller, and has a link to it
			if m := w.member(n); m.metadata.AwaitCurrent(ctx) != nil {
				w.t.Fatalf("node %d does not reach the controller", n)
			}
		}
		leads := 1
		for n := 1; n <= 3; n++ {
			if _, here := w.member(n).system.Lookup(controller.KindName, directory.ControllerName); here {
				leads = n
			}
		}
		leader, asker, answer := w.member(leads), w.member(leads%3+1), make(chan error, 1)
		w.net.Set(leader.ID(), asker.ID(), mem.Faults{Drop: 1}) // a cut would be noticed, at times before the request leaves
		go func() { answer <- asker.metadata.Define(ctx, notesNamed("a", 1, 1)) }()
		w.until("the change", func() bool { return len(notesOf(leader)) == 1 })
		select {
		case err := <-answer:
			w.t.Fatalf("an answer has come through: %v", err)
		case <-time.After(metadata.DefineAttempt + time.Second):
		}
		w.net.Set(leader.ID(), asker.ID(), mem.Faults{})
		if err, got := <-answer, notesOf(asker); err != nil || len(got) != 1 || got[0].Version != 1 {
			w.t.Errorf("%+v: %v", got, err)
		}
	})
}

// Goal: an owner may do what the current ACLs, users and configuration allow, and definitions are there after a start.
// Method: three incarnations of one node: with a super user, without, and without authentication.
func TestOwnersRights(t *testing.T) {
	t.Parallel()
	dir, rule := t.TempDir(), readingRules("ann", 1, 1)[0]
	topic := access.Resource{Kind: access.Topic, Name: rule.Name}
	life := func(s Security, f func(m *Member, reads func(definition.Owner) error)) {
		m, err := Start(t.Context(), Config{DataDir: dir, Security: s})
		if err != nil {
			t.Fatal(err)
		}
		f(m, func(o definition.Owner) error { return m.protection.Allows(o, access.Read, topic) })
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
	const ok, denied, password = fault.None, fault.TopicDenied, "a long password"
	admin, boss := definition.Owner{Name: "admin", Super: true}, definition.Owner{Name: "boss", Super: true}
	life(Security{AdminPassword: password, SuperUsers: []string{"boss"}}, func(m *Member, reads func(definition.Owner) error) {
		a, note := accessOf{m}, notesNamed("a", 1, 1)
		codesAre(t, "a user", a.users(passwordFor("ann")), ok)
		note[0].Owner = protection.OwnerOf(caller.Who{Principal: &caller.Principal{Name: "ann", Host: "::1", Life: a.table().User("ann").Life}})
		codesAre(t, "without a rule", []error{
			m.metadata.Define(t.Context(), note), reads(note[0].Owner), reads(admin), reads(definition.Owner{Name: "admin"}), reads(boss),
			reads(definition.Owner{Name: "boss"}), reads(protection.OwnerOf(own.Who)),
			m.protection.Allows(admin, access.Write, access.Resource{Kind: access.Topic, Name: audit.Topic}),
		}, ok, denied, ok, denied, ok, ok, ok, denied)
		_, news := m.metadata.Definitions("note")
		rule.Host = "::1"
		codesAre(t, "with a rule", append(a.create(rule), reads(note[0].Owner), reads(definition.Owner{Name: "ann", Host: "::2"})),
			ok, ok, denied)
		<-news
	})
	life(Security{AdminPassword: password}, func(m *Member, reads func(definition.Owner) error) {
		a, ann := accessOf{m}, notesOf(m)[0].Owner
		codesAre(t, "after a start", []error{reads(ann), reads(boss)}, ok, denied)
		gone := access.UserChange{Name: "ann", Remove: []access.Mechanism{access.ScramSHA256}}
		codesAre(t, "deleted", append(a.users(gone), reads(ann)), ok, fault.AuthenticationFailed)
		codesAre(t, "made anew", append(a.users(passwordFor("ann")), reads(ann)), ok, fault.AuthenticationFailed)
	})
	life(Security{}, func(m *Member, reads func(definition.Owner) error) {
		codesAre(t, "without logins", []error{reads(notesOf(m)[0].Owner)}, ok)
	})
}
