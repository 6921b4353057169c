//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// prompt is how long a caller may wait for a coordinator or a controller whose term has ended. It is small compared with the
// minute that a rebalance may take.
const prompt = time.Second

// restart ends the activation of a replica and begins another, which leads in a new term.
func (m groupMember) restart(p *directory.Replica) {
	m.t.Helper()
	if err := restartReplica(m.directory, p); err != nil {
		m.t.Fatal(err)
	}
}

func restartReplica(d *directory.Directory, p *directory.Replica) error {
	return d.ActivateIn(p, p.Ref().Identity().Epoch+1)
}

// EndTerm lets the replica that keeps a group begin again, for tests from outside the package.
func (m *Member) EndTerm(group string) error {
	p, _, err := m.groups.Partition(group)
	if err != nil {
		return err
	}
	return restartReplica(m.directory, p)
}

// crash makes the next write of a replica end its incarnation; another one follows.
func crash(p *directory.Replica) {
	p.Ref().Tell(partition.Configure{Settings: partition.Settings{Class: state.ClassCount}})
}

// after waits until a replica leads in a later term, in fake time.
func (m groupMember) after(p *directory.Replica, term record.Epoch) record.Epoch {
	m.t.Helper()
	for end := time.Now().Add(groupLimit); ; <-time.After(time.Millisecond) {
		if v := p.View(); v != nil && v.Ready && v.Epoch > term {
			return v.Epoch
		}
		if time.Now().After(end) {
			m.t.Fatalf("no term after %d", term)
		}
	}
}

func (m groupMember) keeper(name string) *directory.Replica {
	m.t.Helper()
	p, _, err := m.groups.Partition(name)
	if err != nil {
		m.t.Fatal(err)
	}
	return p
}

// stale names the actors that live in another term than their log.
func (m groupMember) stale() (old []string) {
	here := m.directory.Residents()
	for _, kind := range []string{controller.KindName, groupactor.WakerKind, groupactor.KindName} {
		for _, ref := range m.system.Living(kind) {
			p := here.Get(m.id.metadata)
			switch kind {
			case groupactor.WakerKind:
				p = m.directory.Named(ref.Identity().Name)
			case groupactor.KindName:
				p, _, _ = m.groups.Partition(ref.Identity().Name)
			}
			if p == nil {
				old = append(old, ref.String())
			} else if v := p.View(); v == nil || uint64(v.Epoch) != ref.Identity().Epoch {
				old = append(old, ref.String())
			}
		}
	}
	return old
}

// Goal: a Join that waits for other group members is rejected when the coordinator's term ends, not at its timeout, and the group
// members in the log expire in the new term although no request names their group. Method: fake time; a restart and a crash of
// the replica; then silence.
func TestWaitingJoinsHearOfNewTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startGroups(t, Config{})
		defer func() { _ = m.Close() }()
		a := m.form("g")
		p := m.keeper("g")
		for name, end := range map[string]func(){
			"restart": func() { m.restart(p) },
			"crash":   func() { crash(p); _ = m.commit("g", a, "t") },
		} {
			waiting, _ := m.joins("g", "")
			if err := m.beat("g", a); fault.CodeOf(err) != fault.RebalanceInProgress {
				t.Fatal(err)
			}
			term, begin := p.View().Epoch, time.Now()
			end()
			r := get(t, waiting)
			if took := time.Since(begin); fault.CodeOf(r.err) != fault.NotCoordinator || took > prompt {
				t.Errorf("%s: after %s: %v", name, took, r.err)
			}
			m.after(p, term)
			<-time.After(prompt)
			if g := m.awake()["g"]; g.Members != 1 || len(m.stale()) > 0 {
				t.Errorf("%s: %+v is awake, of an old term %v", name, g, m.stale())
			}
		}
		<-time.After(61 * time.Second)
		if g, awake := m.awake()["g"]; awake && g.Members > 0 {
			t.Errorf("nobody has missed the member: %+v", g)
		}
	})
}

// Goal: a first group member, which is not in the log yet, also learns of the end of a term, even if no other term follows.
// Method: fake time; a group that waits for more group members; a restart, a crash, and a replica that stops for good.
func TestFirstJoinsHearOfEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startGroups(t, Config{GroupRebalanceDelay: time.Minute})
		defer func() { _ = m.Close() }()
		if err := m.commit("g", group.Joined{Generation: group.NoGeneration}, "t"); err != nil {
			t.Fatal(err)
		}
		p := m.keeper("g")
		for _, c := range []struct {
			name string
			end  func()
		}{
			{"restart", func() { m.restart(p) }},
			{"crash", func() { crash(p); p.Ref().Tell(partition.Fence{Producer: 1, Epoch: 1}) }},
			{"stop", func() { m.system.Stop(replica.KindName, replica.Name(p.ID())) }},
		} {
			waiting, _ := m.joins("g", "")
			synctest.Wait()
			term, begin := p.View().Epoch, time.Now()
			c.end()
			r := get(t, waiting)
			if took := time.Since(begin); fault.CodeOf(r.err) != fault.NotCoordinator || took > prompt {
				t.Errorf("%s: after %s: %v", c.name, took, r.err)
			}
			if c.name != "stop" {
				m.after(p, term)
			}
			if synctest.Wait(); len(m.stale()) > 0 {
				t.Errorf("%s: of an old term: %v", c.name, m.stale())
			}
		}
	})
}

// Goal: what waits at the controller is rejected when its term is over, and the next one makes topics. Method: fake time; a
// restart of the metadata replica right after the request.
func TestWaitingTopicsHearOfNewTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startGroups(t, Config{})
		defer func() { _ = m.Close() }()
		p := m.directory.MetadataReplica()
		for i, refused := 0, 0; refused < 5; i++ {
			name := fmt.Sprint("new-", i)
			term := p.View().Epoch
			answer := m.makes(name)
			m.restart(p)
			if err := get(t, answer); fault.CodeOf(err) == fault.NotController {
				refused++
			} else if err != nil || i > 50 { // now and then the disk is quicker than the restart
				t.Fatalf("at the end of a term: %v", err)
			}
			m.after(p, term)
			err := get(t, m.makes(name))
			if err != nil && fault.CodeOf(err) != fault.TopicAlreadyExists || len(m.stale()) > 0 {
				t.Errorf("in the next term: %v, of an old one are %v", err, m.stale())
			}
		}
	})
}

// makes asks for a topic.
func (m groupMember) makes(name string) <-chan error {
	answer := make(chan error, 1)
	m.broker.CreateTopics(broker.Who{}, []broker.NewTopic{{Name: name, Partitions: 1, Replicas: -1}}, false, m.soon(),
		func(c []broker.CreatedTopic) { answer <- c[0].Err })
	return answer
}

// Goal: groups that have group members are reactivated in each term, also if the actor limit allows no others, and if one is
// between two incarnations. Method: a node that allows three groups; a logger that makes a coordinator panic; restarts.
func TestEveryGroupLivesInEveryTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bomb := &panicLog{Handler: slog.DiscardHandler}
		m := startGroups(t, Config{maxGroups: 3, Logger: slog.New(bomb)})
		defer func() { _ = m.Close() }()
		names := []string{"a", "b", "c"}
		for _, name := range names {
			m.form(name)
		}
		for i := range 10 {
			if i%2 == 1 {
				bomb.armed.Store(true)
				m.joins(names[i%3], "") // crashes it
				synctest.Wait()
				if bomb.armed.Load() {
					t.Fatal("no coordinator crashed")
				}
			}
			for _, name := range names {
				m.restart(m.keeper(name))
			}
			<-time.After(prompt)
			awake := m.awake()
			for _, name := range names {
				if awake[name].Members != 1 || len(m.stale()) > 0 {
					t.Fatalf("term %d: %+v are awake, of an old one %v", i, awake, m.stale())
				}
			}
		}
	})
}

// panicLog panics at the next line about members of a group, once it is armed.
type panicLog struct {
	slog.Handler
	armed atomic.Bool
}

// Enabled implements slog.Handler.
func (b *panicLog) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (b *panicLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "group membership" && b.armed.Swap(false) {
		panic("bomb")
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (b *panicLog) WithAttrs([]slog.Attr) slog.Handler { return b }
