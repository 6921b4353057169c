package group

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var (
	groupSeeds = flag.Uint64("group-seeds", 20, "how many seeds the simulation of consumer and share groups runs")
	groupFirst = flag.Uint64("group-first-seed", 1, "its first seed")
)

// The verdicts of the simulation.
var (
	errTwoOwners = errors.New("a partition has two owners")
	errUnsettled = errors.New("the group did not settle")
	errCommit    = errors.New("a commit was judged wrongly")
	errNoQueue   = errors.New("a partition without a queue was assigned")
)

// defect is a fault for the negative controls.
type defect int

const (
	noDefect        defect = iota
	earlyRelease           // members report a revocation before they make it
	earlyAppended          // the log acknowledges batches that a failover can lose
	lostMatches            // MatchPatterns never returns
	forgedEpochs           // delayed commits carry the member's newest epoch
	pretendedQueues        // queues are reported as created, and are not
)

// Goal: no partition has two owners, only owners commit, and every group settles. Method: seeded runs in which members of both
// protocols, static and dynamic, start, stop and crash, while messages are lost, appends fail and coordinators change.
func TestManagedGroupsSimulated(t *testing.T) {
	seen := map[string]int{}
	for seed := *groupFirst; seed < *groupFirst+*groupSeeds; seed++ {
		w := newGroupSim(seed, noDefect, seen)
		if err := w.run(); err != nil {
			for _, e := range w.journal[max(0, len(w.journal)-25):] {
				t.Log(e.At.Format("04:05.00"), e.Generation, e.Member, e.What)
			}
			t.Fatalf("%v\nreplay: go test ./partition/machine/group -run %s -args -group-seeds 1 -group-first-seed %d", err, t.Name(), seed)
		}
	}
	t.Log(seen)
	for _, what := range []string{"upgrade", "downgrade", "failover", "lost response", "failed append", "old epoch", "zombie", "queue"} {
		if seen[what] == 0 && *groupSeeds >= 20 {
			t.Errorf("no run had a case of %q", what)
		}
	}
}

// Goal: the simulation's checks can fail. Method: each defect must lead to its verdict within some seeds.
func TestManagedSimulationFindsDefects(t *testing.T) {
	for defect, want := range map[defect]error{
		earlyRelease: errTwoOwners, earlyAppended: errTwoOwners, lostMatches: errUnsettled, forgedEpochs: errCommit, pretendedQueues: errNoQueue,
	} {
		for seed := uint64(1); !errors.Is(newGroupSim(seed, defect, map[string]int{}).run(), want); seed++ {
			if seed == 100 {
				t.Fatalf("defect %d never led to: %v", defect, want)
			}
		}
	}
}

// Goal: a seed replays. Method: the logs of two runs.
func TestManagedSimulationRepeats(t *testing.T) {
	a, b := newGroupSim(1, noDefect, map[string]int{}), newGroupSim(1, noDefect, map[string]int{})
	if a.run() != nil || b.run() != nil || !slices.EqualFunc(a.log, b.log, slices.Equal) {
		t.Error("two runs of one seed differ")
	}
}

const (
	simTick     = 50 * time.Millisecond
	faultyTicks = 2400
	calmTicks   = 1600
)

// groupSim is a coordinator with its log, its network and its clients.
type groupSim struct {
	*rand.Rand
	defect  defect
	kind    Kind
	seen    map[string]int
	verdict error
	journal []Entry
	tick    int
	events  map[int][]func()
	ids     int

	table   *placement.Table
	queues  partitionSet
	log     [][]byte
	appends []Append
	g       *Coordinator
	wake    time.Time
	req     ReqID
	waiting map[ReqID]func(Reply)

	clients      [6]*simMember
	classicShare int // the percentage of starting members that use the classic protocol
}

func newGroupSim(seed uint64, d defect, seen map[string]int) *groupSim {
	w := &groupSim{
		Rand: rand.New(rand.NewPCG(seed, 848)), defect: d, kind: KindConsumer, seen: seen, events: map[int][]func(){},
		table: withTopic(withTopic(quickTable(), "a", 5), "b", 3), queues: partitionSet{},
	}
	if seed%5 == 0 {
		w.kind = KindShare
	}
	w.failover()
	return w
}

func (w *groupSim) now() time.Time {
	return time.Unix(1_700_000_000, 0).Add(time.Duration(w.tick) * simTick)
}

// faulty is true once in n calls, until the calm phase begins.
func (w *groupSim) faulty(n int) bool { return w.tick < faultyTicks && w.IntN(n) == 0 }

func (w *groupSim) within(ticks int, f func()) {
	at := w.tick + 1 + w.IntN(ticks)
	w.events[at] = append(w.events[at], f)
}

func (w *groupSim) newID() string {
	w.ids++
	return fmt.Sprint(w.IntN(10), "-", w.ids)
}

func (w *groupSim) fail(verdict error, format string, args ...any) {
	if w.verdict == nil {
		w.verdict = fmt.Errorf("%s: %w: %s", w.now().Format("04:05.00"), verdict, fmt.Sprintf(format, args...))
	}
}

func (w *groupSim) run() error {
	for ; w.tick < faultyTicks+calmTicks && w.verdict == nil; w.tick++ {
		w.disturb()
		for _, f := range w.events[w.tick] {
			f()
		}
		delete(w.events, w.tick)
		w.commitNext()
		if !w.wake.IsZero() && !w.now().Before(w.wake) {
			w.step(Tick{})
		}
		for _, c := range w.clients {
			if c != nil {
				c.act()
			}
		}
	}
	w.checkSettled()
	return w.verdict
}

func (w *groupSim) disturb() {
	if w.tick%600 == 0 && w.kind == KindConsumer {
		w.classicShare = []int{0, 50, 100, 100}[w.IntN(4)]
	}
	switch slot := w.IntN(len(w.clients)); {
	case w.clients[slot] == nil && w.faulty(20):
		w.clients[slot] = newSimMember(w, slot)
	case w.clients[slot] != nil && w.faulty(40):
		w.clients[slot].stop(w.IntN(4) > 0)
		w.clients[slot] = nil
	case w.faulty(250):
		w.seen["failover"]++
		w.failover()
	case w.faulty(800):
		w.table = withTopic(w.table, "b", len(w.table.Topics["b"].Partitions)+1)
	}
}

// failover commits some of the pending appends, and starts a coordinator from the compacted and shuffled log.
func (w *groupSim) failover() {
	for _, a := range w.appends[:w.IntN(len(w.appends)+1)] {
		w.log = append(w.log, a.Frame)
	}
	if w.defect == earlyAppended {
		w.log = w.log[:max(0, len(w.log)-8)]
	}
	for _, req := range slices.Sorted(maps.Keys(w.waiting)) {
		w.waiting[req](Reply{Err: fault.NotCoordinator})
	}
	w.appends, w.waiting = nil, map[ReqID]func(Reply){}
	restored := New()
	must(restored.Restore(compactedMachine(w.log, w.Rand).Snapshot()) == nil, "restore")
	w.g = NewCoordinator("g", DefaultSettings(), restored.load("g"), w.now(), w.newID)
	w.step(Tick{})
}

// compactedMachine applies the newest row of each key, in random order.
func compactedMachine(log [][]byte, r *rand.Rand) *Machine {
	newest := map[string][]byte{}
	for _, frame := range log {
		var reader record.Reader
		must(reader.Open(frame[state.FrameRoom:], maxBatchBytes) == nil, "open a batch")
		for rec := new(record.Record); reader.Next(rec); {
			newest[string(rec.Key)] = rec.Value
		}
	}
	m, keys := New(), slices.Sorted(maps.Keys(newest))
	for _, i := range r.Perm(len(keys)) {
		var b record.Builder
		add(&b, record.Record{Key: []byte(keys[i]), Value: newest[keys[i]]})
		must(m.Apply(state.Entry{Type: state.EntryRecords, Frame: build(&b)}) == nil, "apply")
	}
	return m
}

// commitNext ends the oldest append. One that fails may be in the log or not.
func (w *groupSim) commitNext() {
	if len(w.appends) == 0 || w.IntN(2) == 0 {
		return
	}
	a := w.appends[0]
	w.appends = w.appends[1:]
	var err error
	if w.faulty(20) {
		w.seen["failed append"]++
		err = fault.RequestTimedOut
	}
	if err == nil || w.IntN(2) == 0 {
		w.log = append(w.log, a.Frame)
	}
	w.step(Appended{a.Token, err})
}

func (w *groupSim) step(in Input) {
	g, kind, members := w.g, w.g.kind(), w.g.memberCount()
	g.SetTable(w.table)
	e := g.Step(w.now(), in)
	if g.kind() != kind && members > 0 {
		w.seen[map[Kind]string{KindClassic: "upgrade", KindConsumer: "downgrade"}[kind]]++
	}
	w.wake, w.appends, w.journal = e.Wake, append(w.appends, e.Appends...), append(w.journal, e.Journal...)
	post := func(result func() Input) {
		w.within(6, func() {
			if in := result(); w.g == g {
				w.step(in)
			}
		})
	}
	if e.Match != nil && w.defect != lostMatches {
		post(func() Input {
			if w.faulty(5) {
				return PatternsMatched{}
			}
			return e.Match.Run()
		})
	}
	for _, change := range e.Queues {
		post(func() Input { return QueuesChanged{change.Token, w.createQueues(change)} })
	}
	for _, r := range e.Replies {
		w.waiting[r.Req](r)
		delete(w.waiting, r.Req)
	}
	if e.Stop != nil {
		w.failover()
	}
}

func (w *groupSim) createQueues(change QueueChange) error {
	if w.faulty(3) {
		return fault.NotLeader
	}
	for n := change.From; n < change.To && w.defect != pretendedQueues; n++ {
		w.seen["queue"]++
		w.queues[record.TopicPartition{Topic: change.ID, Partition: n}] = 0
	}
	return nil
}

// call sends a request over the network. The loss of the request or its response shows as a timeout.
func (w *groupSim) call(in Request, done func(Reply)) {
	respond := func(r Reply) {
		if w.faulty(10) {
			w.seen["lost response"]++
			r = Reply{Err: fault.RequestTimedOut}
		}
		w.within(3, func() { done(r) })
	}
	if w.faulty(20) {
		respond(Reply{Err: fault.RequestTimedOut})
		return
	}
	w.req++
	w.waiting[w.req] = respond
	w.step(in.Numbered(w.req))
}

// owners returns the running clients that work on a partition.
func (w *groupSim) owners(p record.TopicPartition) (ids []string) {
	for _, c := range w.clients {
		if c != nil && c.owned.has(p) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func (w *groupSim) checkSettled() {
	running, kind := 0, KindClassic
	for _, c := range w.clients {
		if c == nil {
			continue
		}
		if running++; !c.classic {
			kind = w.kind
		}
		for _, name := range c.topics {
			t := w.table.Topics[name]
			for n := range record.Partition(len(t.Partitions)) {
				if w.owners(record.TopicPartition{Topic: t.ID, Partition: n}) == nil {
					w.fail(errUnsettled, "%s/%d has no owner", name, n)
				}
			}
		}
	}
	if sum := w.g.Summary(); sum.Members != running || running > 0 && (sum.State != Stable || sum.Kind != kind) {
		w.fail(errUnsettled, "%d clients run, and the group is %+v", running, sum)
	}
	var want []rowKey
	if w.g.managed != nil {
		want = w.g.managed.keys()
	}
	if rows := compactedMachine(w.log, w.Rand).managed["g"]; len(rows) != len(want) {
		w.fail(errUnsettled, "the log has %d rows, and the group %d", len(rows), len(want))
	}
}
