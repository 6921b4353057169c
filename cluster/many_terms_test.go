//go:build node || integration

package cluster

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// clientSet is clients that keep running across the terms of one node, and the responses that they have received.
type clientSet struct {
	groupMember
	done    chan struct{} // closed when they shall end
	clients sync.WaitGroup

	mu      sync.Mutex
	faults  []string
	refused map[fault.Code]int
	answers int
	acked   map[string]record.Offset // offsets by group and partition that are committed for sure
	made    []string                 // topics that are there for sure
}

func newClientSet(m groupMember) *clientSet {
	return &clientSet{groupMember: m, done: make(chan struct{}), refused: map[fault.Code]int{}, acked: map[string]record.Offset{}}
}

// followed are the non-retryable errors that a group member knows how to handle.
var followed = []fault.Code{fault.None, fault.UnknownMember, fault.IllegalGeneration, fault.RebalanceInProgress, fault.TopicAlreadyExists}

// patience is the longest time that any request may take: group members learn of a rebalance at their next heartbeat.
const patience = 2 * time.Second

// heard checks a response: it must arrive soon, and be one that a client can handle.
func (k *clientSet) heard(what string, began time.Time, err error) fault.Code {
	took, code := time.Since(began), fault.CodeOf(err)
	select {
	case <-k.done:
		return code // others have left silently, and the group waits for them
	default:
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.answers++
	k.refused[code]++
	if took > patience || !code.Retryable() && !slices.Contains(followed, code) {
		k.faults = append(k.faults, fmt.Sprintf("%s: after %s: %v", what, took, err))
	}
	return code
}

// asks waits for one response, and checks it.
func asks[A any](k *clientSet, what string, call func(done func(A, error))) (A, fault.Code) {
	began, answer := time.Now(), make(chan reply[A], 1)
	call(func(a A, err error) { answer <- reply[A]{a, err} })
	a := <-answer
	return a.answer, k.heard(what, began, a.err)
}

// goes reports whether a client continues, after a pause.
func (k *clientSet) goes(pause time.Duration) bool {
	select {
	case <-k.done:
		return false
	case <-time.After(pause):
		return true
	}
}

// member is a group member until the end. A restless one keeps rejoining with other metadata, which forces a rebalance. It never
// leaves: if a term ends before the log has the leave, the others wait for its session timeout.
func (k *clientSet) member(name string, number int, restless bool) {
	var a group.Joined
	for k.goes(10 * time.Millisecond) {
		var code fault.Code
		if a, code = k.join(name, a.Member, time.Now().String()); code == fault.UnknownMember {
			a.Member = ""
		}
		if code != fault.None {
			continue
		}
		for code = fault.None; code == fault.None || code.Retryable() && code != fault.RebalanceInProgress; {
			if !k.goes(200 * time.Millisecond) {
				return
			}
			if restless {
				break
			}
			code = k.beats(name, a)
			if code == fault.None {
				code = k.commits(name, a, number)
			}
		}
		if code == fault.UnknownMember {
			a.Member = ""
		}
	}
}

func (k *clientSet) join(name, id, metadata string) (group.Joined, fault.Code) {
	a, code := asks(k, "join "+name, func(done func(group.Joined, error)) {
		k.broker.JoinGroup(broker.JoinGroup{Group: name, Join: group.Join{
			Who: group.Identity{ID: id}, ClientID: "c", SessionMs: 10_000, RebalanceMs: 60_000, ProtocolType: "consumer",
			Protocols: []group.Protocol{{Name: "range", Metadata: []byte(metadata)}},
		}}, done)
	})
	if code != fault.None {
		return a, code
	}
	s := group.Sync{Who: group.Identity{ID: a.Member}, Generation: a.Generation}
	for _, m := range a.Members {
		s.Assignments = append(s.Assignments, group.Assignment{Member: m.ID, Bytes: []byte("part")})
	}
	_, code = asks(k, "sync "+name, func(done func(group.Synced, error)) {
		k.broker.SyncGroup(broker.SyncGroup{Group: name, Sync: s}, done)
	})
	return a, code
}

func (k *clientSet) beats(name string, a group.Joined) fault.Code {
	_, code := asks(k, "heartbeat "+name, func(done func(struct{}, error)) {
		k.broker.Heartbeat(broker.Heartbeat{Group: name, Deadline: k.soon(), Heartbeat: group.Heartbeat{
			Who: group.Identity{ID: a.Member}, Generation: a.Generation,
		}}, func(err error) { done(struct{}{}, err) })
	})
	return code
}

// commits moves the offset of one partition on by one.
func (k *clientSet) commits(name string, a group.Joined, p int) fault.Code {
	key := fmt.Sprint(name, "/", p)
	k.mu.Lock()
	next := k.acked[key] + 1
	k.mu.Unlock()
	_, code := asks(k, "commit "+key, func(done func(struct{}, error)) {
		k.broker.CommitGroup(broker.CommitGroup{
			Group: name, Member: group.Identity{ID: a.Member}, Generation: a.Generation, Deadline: k.soon(),
			Offsets: []broker.CommitOffset{{Topic: "t", Partition: record.Partition(p), Offset: next}},
		}, func(errs []error) { done(struct{}{}, errs[0]) })
	})
	if code == fault.None {
		k.mu.Lock()
		k.acked[key] = next
		k.mu.Unlock()
	}
	return code
}

// makeTopics makes one topic after the other.
func (k *clientSet) makeTopics() {
	for n := 0; k.goes(100 * time.Millisecond); {
		name := fmt.Sprint("made-", n)
		_, code := asks(k, "make "+name, func(done func(struct{}, error)) {
			answer := k.makes(name)
			done(struct{}{}, <-answer)
		})
		if code == fault.None || code == fault.TopicAlreadyExists {
			k.mu.Lock()
			k.made = append(k.made, name)
			k.mu.Unlock()
			n++
		}
	}
}

// settled waits until no actor runs in an old term, and returns those that still do.
func (k *clientSet) settled() []string {
	for end := time.Now().Add(prompt); ; <-time.After(time.Millisecond) {
		if old := k.stale(); len(old) == 0 || time.Now().After(end) {
			return old
		}
	}
}

// Goal: through many terms in a row every request of clients ends soon, with a response or an error that they can handle; no
// actor of an old term stays; a group at rest keeps its generation, every group its offsets, and topics can be made.
// Method: fake time; restarts and crashes of the replicas that keep the metadata and two groups, of which one is never at
// rest.
func TestManyTerms(t *testing.T) {
	integration.Only(t)
	synctest.Test(t, func(t *testing.T) {
		k := newClientSet(startGroups(t, Config{}))
		defer func() { _ = k.Close() }()
		for n := range 2 {
			k.clients.Go(func() { k.member("calm", n, false) })
			k.clients.Go(func() { k.member("busy", n, false) })
		}
		<-time.After(3 * time.Second)
		calm := k.describe("calm")
		if calm.State != group.Stable || len(calm.Members) != 2 {
			t.Fatalf("%+v", calm)
		}
		k.clients.Go(func() { k.member("busy", 0, true) })
		k.clients.Go(k.makeTopics)
		logs := []*directory.Replica{k.directory.MetadataReplica(), k.keeper("calm"), k.keeper("busy")}
		first := logs[1].View().Epoch
		for round := range 60 {
			for _, p := range logs {
				term := record.NoEpoch
				if v := p.View(); v != nil {
					term = v.Epoch
				}
				switch round % 6 {
				case 0:
					crash(p)
				case 1:
					k.restart(p)
					k.restart(p) // the end comes before, within or after the beginning
				default:
					k.restart(p)
				}
				if round%2 == 0 {
					k.after(p, term)
				}
			}
			<-time.After(time.Duration(round%10) * 100 * time.Millisecond) // at one time with what clients ask
			if old := k.settled(); len(old) > 0 {
				t.Fatalf("round %d: of an old term: %v", round, old)
			}
		}
		k.check(calm, k.after(logs[1], first)-first)
	})
}

// check ends the clients and looks at what is left.
func (k *clientSet) check(calm group.Description, terms record.Epoch) {
	k.t.Helper()
	<-time.After(patience) // all replicas are up again
	if now := k.describe("calm"); now.Generation != calm.Generation || now.State != group.Stable || len(now.Members) != 2 {
		k.t.Errorf("the group at rest was %+v, is %+v", calm, now)
	}
	close(k.done)
	k.clients.Wait()
	for _, f := range k.faults {
		k.t.Error(f)
	}
	for _, name := range []string{"calm", "busy"} {
		answer := make(chan broker.Committed, 1)
		k.broker.Committed(broker.CommittedQuery{Group: name, Deadline: k.soon()}, func(c broker.Committed) { answer <- c })
		c := get(k.t, answer)
		for _, o := range c.Offsets {
			// One more where the response of the last commit was lost.
			if acked := k.acked[fmt.Sprint(name, "/", o.Partition)]; o.Offset != acked && o.Offset != acked+1 || acked < 20 {
				k.t.Errorf("%s/%d is at %d, %d was acknowledged", name, o.Partition, o.Offset, acked)
			}
		}
		if len(c.Offsets) != 2 {
			k.t.Errorf("%s has %+v", name, c)
		}
	}
	for _, name := range k.made {
		if k.table.Load().Topics[name] == nil {
			k.t.Errorf("topic %s is gone", name)
		}
	}
	if terms < 50 || len(k.made) < 50 || k.refused[fault.NotCoordinator] == 0 || k.refused[fault.NotController] == 0 {
		k.t.Errorf("too little was tried: %d terms, %d topics, refusals %v", terms, len(k.made), k.refused)
	}
	k.t.Logf("%d terms, %d topics, %d answers:", terms, len(k.made), k.answers)
	for _, code := range slices.Sorted(maps.Keys(k.refused)) {
		k.t.Logf("%6d %v", k.refused[code], code)
	}
}

// Goal: the checks of these tests find violations. Method: a slow response, an error that no client can handle, and a log whose
// term has advanced without its actors.
func TestCrowdFinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newClientSet(startGroups(t, Config{}))
		defer func() { _ = k.Close() }()
		_ = k.heard("soon", time.Now(), nil)
		_ = k.heard("followed", time.Now(), fault.New(fault.NotCoordinator, "over"))
		if len(k.faults) > 0 {
			t.Errorf("found %v", k.faults)
		}
		_ = k.heard("slow", time.Now().Add(-time.Minute), nil)
		_ = k.heard("final", time.Now(), fault.New(fault.InvalidRequest, "odd"))
		if len(k.faults) != 2 {
			t.Errorf("found only %v", k.faults)
		}
		k.form("g")
		if old := k.settled(); len(old) > 0 {
			t.Errorf("of an old term: %v", old)
		}
		for _, p := range []*directory.Replica{k.keeper("g"), k.directory.MetadataReplica()} {
			was := p.View()
			ahead := *was
			ahead.Epoch++
			p.Views().Store(&ahead)
			if old := k.settled(); len(old) == 0 {
				t.Errorf("nobody of an old term is found beside %s", p.Name())
			}
			p.Views().Store(was)
		}
	})
}
