package meta

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// lossScene is a standalone node with one topic.
type lossScene struct {
	*Machine
	t     testing.TB
	topic record.TopicID
}

func newLossScene(t testing.TB) lossScene {
	s := lossScene{Machine: afterChanges(), t: t}
	s.ok(s.createTopic(&diskv1.CreateTopic{Name: "t", Partitions: storedPlan([][]record.MemberID{{1}})}))
	s.topic = s.Table().Topics["t"].ID
	return s
}

func (s lossScene) ok(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s lossScene) commit(changes []definition.Change) error {
	index := s.Table().Version + 1
	c, err := Policy{}.ChangeDefinitions(s.Table(), 2*index+1, changes)
	if err != nil || len(changes) == 0 {
		return err
	}
	return s.Apply(entry(index, c))
}

func (s lossScene) want(numbers ...uint64) {
	s.t.Helper()
	if got := Losses(s.Table()); !slices.EqualFunc(got, numbers, func(l Loss, n uint64) bool { return l.Number == n }) {
		s.t.Fatalf("the losses are %+v, want %v", got, numbers)
	}
}

// Goal: a loss is recorded once, and outlives its acknowledgement and a snapshot but not its topic; a withheld topic counts once it is
// deleted. Method: each step in turn.
func TestLossLifecycle(t *testing.T) {
	s := newLossScene(t)
	losses := []Loss{{Topic: s.topic, Cause: LostByRestore}, {Topic: s.topic, Cause: LostWithheld}, {Cause: LostByRecover}}
	stale := AddLosses(s.Table(), losses)
	for range 2 {
		s.ok(s.commit(AddLosses(s.Table(), losses)))
	}
	if err := s.commit(stale); !errors.Is(err, fault.ConditionFailed) {
		t.Fatalf("a concurrent change: %v", err)
	}
	s.ok(s.commit(AcknowledgeLosses(s.Table(), func(l Loss) bool { return l.Number == 1 })))
	s.ok(s.RecordLosses([]Loss{{Topic: s.topic, In: "other"}}))
	s.ok(s.Restore(s.Snapshot()))
	s.want(1, 1003)
	want := []Loss{{Topic: s.topic, Name: "t", Number: 1, Cause: LostByRestore, Ranges: []LostRange{{0, OpenEnd}}, Acknowledged: true}}
	if got := LossesOf(s.Table(), s.topic); !reflect.DeepEqual(got, want) {
		t.Fatalf("the topic has lost %+v", got)
	}
	s.ok(s.deleteTopic(&diskv1.DeleteTopic{TopicId: s.topic[:]}))
	s.want(2)
	s.ok(s.commit(AcknowledgeLosses(s.Table(), func(Loss) bool { return true })))
	s.want()
}

// Goal: nothing is recorded during an upgrade, and a restore works all the same. Method: an older node, and each way in under a hold.
func TestLossesWaitForUpgrade(t *testing.T) {
	s := newLossScene(t)
	losses, mixed := []Loss{{Topic: s.topic}}, KnowLosses(withBuilds(s.Table(), Newest, BeforeHolds))
	s.ok(s.commit(holdAt(BeforeHolds)(s.Table())))
	for i, err := range []error{mixed, s.RecordLosses(losses), s.commit(AddLosses(s.Table(), losses))} {
		if !errors.Is(err, fault.UnsupportedVersion) {
			t.Errorf("way %d: %v", i, err)
		}
	}
	s.ok(s.Refound(Refounding{
		ClusterID: "new", Losses: losses, Settings: func(*placement.Topic) (map[string]string, error) { return nil, nil },
		Body: func(d definition.Definition) ([]byte, error) { return d.Body, nil },
	}))
	s.want()
}

// Goal: the record stays within a definition and covers every loss. Method: seeded losses in few partitions and in many; the control is
// a loss that was not recorded.
func TestLossesMerge(t *testing.T) {
	for _, partitions := range []int{3, 5000} {
		s, rng := newLossScene(t), rand.New(rand.NewPCG(1, 2))
		all := make([]Loss, 1000)
		for i := range all {
			all[i] = Loss{Topic: s.topic, Partition: record.Partition(rng.IntN(partitions)), Term: rng.Uint64N(100), Acknowledged: i%2 == 1}
			for range 1 + rng.IntN(40) {
				from := record.Offset(rng.IntN(1000))
				all[i].Ranges = append(all[i].Ranges, LostRange{from, []record.Offset{OpenEnd, from + 5}[rng.IntN(2)]})
			}
		}
		for some := range slices.Chunk(all, 50) {
			s.ok(s.commit(AddLosses(s.Table(), some)))
		}
		kept := Losses(s.Table())
		covered := func(l Loss, r LostRange) bool {
			spans := func(k LostRange) bool {
				return k.From <= r.From && k.To >= r.To && (k.To == OpenEnd) == (r.To == OpenEnd)
			}
			return slices.ContainsFunc(kept, func(k Loss) bool {
				return (k.Partition == l.Partition || k.Partition == AllPartitions) && k.Term >= l.Term &&
					(l.Acknowledged || !k.Acknowledged) && slices.ContainsFunc(k.Ranges, spans)
			})
		}
		for _, l := range all {
			if slices.ContainsFunc(l.Ranges, func(r LostRange) bool { return !covered(l, r) }) {
				t.Fatalf("%+v is dropped", l)
			}
		}
		if covered(Loss{}, LostRange{2000, 2001}) {
			t.Error("the control is covered")
		}
	}
}

// Goal: no stored body keeps a new loss from being recorded. Method: arbitrary bodies.
func FuzzLosses(f *testing.F) {
	f.Add([]byte(`[{"partition":1,"ranges":[{"from":1,"to":-1}],"number":3}]`))
	f.Add([]byte(`[{`))
	f.Fuzz(func(t *testing.T, body []byte) {
		s := newLossScene(t)
		d := definition.Definition{Kind: lossKind, Name: s.topic.String(), Body: body[:min(len(body), 4096)]}
		s.ok(s.commit([]definition.Change{{Definition: d}}))
		s.ok(s.RecordLosses([]Loss{{Topic: s.topic, Cause: LostByRecover}}))
		if len(LossesOf(s.Table(), s.topic)) == 0 {
			t.Fatal("the loss is dropped")
		}
	})
}

// Goal: merging stops no source for an acknowledged hole or an aborted transaction. Method: both next to two new losses.
func TestMergeKeepsKindsOfLossesApart(t *testing.T) {
	losses := []Loss{{Number: 1, Acknowledged: true}, {Number: 2, Cause: LostByAbort}, {Number: 3}, {Number: 4}}
	if got := mergeLosses(losses, true); len(got) != 3 || !reflect.DeepEqual(got[:2], losses[:2]) {
		t.Errorf("merged: %+v", got)
	}
}
