package task

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/plan"
)

// Global keeps the copy of one global table on a host. It calls no user code and writes to no log. One goroutine at a time.
//
//	Described → look at every partition → open the rows, wipe what does not fit → fetch to the ends → publish → follow
//
// Whenever the rows turn out not to fit the topic it takes them from its readers and begins again at the first look.
//
// Invariant: the rows are the replay of what is committed of the topic, up to the offsets in their mark.
type Global struct {
	cfg     GlobalConfig
	topic   string
	now     time.Time
	effects GlobalEffects

	parts  []*globalPart
	asking int // requests that are on their way
	turn   int // the partition that is asked first
	round  int // how often it has begun again: older answers are dropped
	lookAt time.Time

	db      state.StateDB // nil: not open
	view    *View         // nil: not published
	id      record.TopicID
	opening pause
	openBy  time.Time
	records int
}

// GlobalConfig is what a Global is made from.
type GlobalConfig struct {
	App    string
	Store  *plan.Store  // one of Graph.Globals
	Copy   *GlobalCopy  // where readers find the rows
	States state.States // has the rows, unless the store is InMemory

	Retried func(err error) // told that something failed and is tried again
	Wiped   func(why error) // told that the rows were given up
}

// globalPart is where one partition of the topic is read.
type globalPart struct {
	start, end record.Offset // when reading began
	tombstones record.Offset // below it deletions were gone then
	from, next record.Offset // where reading began, and the first record that is not in the rows

	known bool // start, end and tombstones are
	doubt bool // it is to be looked at again
	asked bool
	pause pause
}

// GlobalEffects is what one Step of a Global wants done.
type GlobalEffects struct {
	Fence []Fence
	Fetch []Fetch
	Wake  time.Time // as in Effects
	round int
}

// globalAnswer is a Fenced or a Fetched, with what it was asked for.
type globalAnswer struct {
	Input
	partition record.Partition
	round     int
}

// MaxGlobalRequests is how many requests of a Global are on their way at most.
const MaxGlobalRequests = 256

// globalLookInterval is how often a Global asks whether its topic is still the same one.
const globalLookInterval = 5 * time.Second

// globalInfix stands between application and store in the name of a database.
const globalInfix = "/global-"

// GlobalName is the name of the database of a global table.
func GlobalName(app, store string) string { return app + globalInfix + store }

// ParseGlobalName is the inverse of GlobalName.
func ParseGlobalName(name string) (app, store string, ok bool) { return strings.Cut(name, globalInfix) }

// NewGlobal makes one; it begins with Step(Described{}).
func NewGlobal(cfg GlobalConfig) *Global { return &Global{cfg: cfg, topic: cfg.Store.Node.Topic} }

// Carry hands effects to the ports; answers go to deliver, once each, on any goroutine.
func (e GlobalEffects) Carry(p Ports, app string, deliver func(Input)) {
	id := ID{App: app, Sub: plan.NoSub}
	for _, f := range e.Fence {
		p.Fence(id, f, func(a Fenced) { deliver(globalAnswer{a, f.Partition, e.round}) })
	}
	for _, f := range e.Fetch {
		p.Fetch(id, f, func(a Fetched) { deliver(globalAnswer{a, f.Partition, e.round}) })
	}
}

// Discard releases the fetched bytes of an input that no Step will take.
func Discard(in Input) {
	if a, ok := in.(globalAnswer); ok {
		in = a.Input
	}
	release(in)
}

// Step takes Described, whenever the number of partitions may have changed, Tick, or what Carry has delivered. It may block on the
// disk. After an error only Close is left.
func (g *Global) Step(now time.Time, in Input) (GlobalEffects, error) {
	defer Discard(in)
	g.now, g.effects = now, GlobalEffects{}
	err := g.take(in)
	if f := g.cfg.Copy.failed.Swap(nil); err == nil && f != nil && f.of == g.view {
		err = g.mend(f.err)
	}
	if err == nil && g.db == nil && g.looked() && g.opening.over(now) {
		err = g.open()
	}
	if err != nil {
		return GlobalEffects{}, fmt.Errorf("%s: %w", g.cfg.Store.Node, err)
	}
	g.publish()
	g.ask()
	return g.effects, nil
}

// Close takes the rows from their readers and closes them, which may block on the disk. It is idempotent.
func (g *Global) Close() error {
	db := g.db
	g.cfg.Copy.view.Store(nil)
	if g.db, g.view = nil, nil; db == nil {
		return nil
	}
	return db.Close()
}

func (g *Global) take(in Input) error {
	switch in := in.(type) {
	case Described:
		return g.resize(in.Partitions)
	case globalAnswer:
		if g.asking--; in.round != g.round {
			return nil
		}
		p := g.parts[in.partition]
		p.asked = false
		if a, ok := in.Input.(Fetched); ok {
			return g.takeFetched(in.partition, p, a)
		}
		return g.takeLook(in.partition, p, in.Input.(Fenced))
	}
	return nil
}

// resize takes the number of partitions. While there is no such topic the rows stay as they are.
func (g *Global) resize(partitions int) (err error) {
	if partitions > 0 && partitions < len(g.parts) {
		err = g.beginAgain()
		g.parts = g.parts[:partitions]
	}
	for len(g.parts) < partitions {
		g.parts = append(g.parts, &globalPart{})
	}
	return err
}

func (g *Global) looked() bool {
	return len(g.parts) > 0 && !slices.ContainsFunc(g.parts, func(p *globalPart) bool { return !p.known })
}

// beginAgain closes the rows and forgets all about the topic. Whether they still fit is decided when they are opened.
func (g *Global) beginAgain() error {
	g.round, g.records = g.round+1, 0
	for i := range g.parts {
		g.parts[i] = &globalPart{}
	}
	g.cfg.Copy.loaded.Store(nil)
	return g.Close()
}

// giveUp wipes the rows: the topic has them all.
func (g *Global) giveUp(why error) error {
	if err := g.beginAgain(); err != nil {
		why = errors.Join(why, err)
	}
	return g.wipe(why)
}

// mend deals with an error of the database.
func (g *Global) mend(err error) error {
	g.opening.begin(g.now)
	switch fault.CodeOf(err) {
	case fault.CorruptRecord:
		return g.giveUp(err)
	case fault.StorageError, fault.DiskFull:
		g.cfg.Retried(errors.Join(err, g.beginAgain()))
		return nil
	}
	return err
}

// later has a partition looked at again after a pause, unless the error will stay.
func (g *Global) later(n record.Partition, p *globalPart, err error) error {
	err = fmt.Errorf("read %s/%d@%d: %w", g.topic, n, p.next, err)
	switch code := fault.CodeOf(err); {
	case code == fault.OffsetOutOfRange, code == fault.UnknownTopicOrPartition:
	case code == fault.CorruptRecord, !code.Retryable():
		return err
	}
	g.cfg.Retried(err)
	p.doubt = true
	p.pause.begin(g.now)
	return nil
}

func (g *Global) takeLook(n record.Partition, p *globalPart, a Fenced) error {
	if a.Err != nil {
		return g.later(n, p, a.Err)
	}
	p.doubt = false
	another := a.ID != g.id && slices.ContainsFunc(g.parts, func(p *globalPart) bool { return p.known })
	switch g.id = a.ID; {
	case another && g.db == nil:
		return g.beginAgain()
	case another:
		return g.giveUp(fmt.Errorf("topic %s was made anew", g.topic))
	case !p.known:
		*p = globalPart{start: a.Start, end: a.End, tombstones: a.Tombstones, from: a.Start, next: a.Start, known: true}
	case p.next < a.Start || p.next > a.End:
		return g.giveUp(fmt.Errorf("the rows stand at offset %d of %s/%d, which has %d to %d", p.next, g.topic, n, a.Start, a.End))
	}
	return nil
}

func (g *Global) takeFetched(n record.Partition, p *globalPart, a Fetched) error {
	switch {
	case a.Err != nil:
		return g.later(n, p, a.Err)
	case a.Tombstones > max(p.next, p.tombstones):
		return g.giveUp(fmt.Errorf("compaction has taken deletions from %s/%d up to offset %d, and the rows stand at %d",
			g.topic, n, a.Tombstones, p.next))
	}
	rows, next, err := globalRowsOf(a.Batches, p.next)
	if err != nil {
		return fmt.Errorf("read %s/%d@%d: %w", g.topic, n, next, err)
	}
	if len(a.Batches) == 0 && p.next < a.End { // they are there, and were not sent
		p.pause.begin(g.now)
		return nil
	}
	before := p.next
	if p.next = next; next > before {
		err = g.db.Apply(rows, g.mark())
	}
	switch {
	case err == nil:
		p.pause, g.records = pause{}, g.records+len(rows)
	case fault.CodeOf(err) == fault.DiskFull:
		g.cfg.Retried(err)
		p.next = before
		p.pause.begin(g.now)
	default:
		return g.mend(err)
	}
	return nil
}

// publish tells readers how far the rows are, and gives them these once they have come to the ends.
func (g *Global) publish() {
	if g.db == nil || g.view != nil {
		return
	}
	r := Restored{Store: g.cfg.Store.Name, Records: g.records}
	for _, p := range g.parts {
		r.From, r.Next, r.End = r.From+p.from, r.Next+min(p.next, p.end), r.End+p.end
	}
	g.cfg.Copy.loaded.Store(&r)
	if r.Next == r.End && g.looked() {
		g.view = NewView(g.db, g.db)
		g.cfg.Copy.view.Store(g.view)
	}
}

// ask makes the next request for every partition that has none. Where there are too many they take turns, and those that hold up
// the tasks come first.
func (g *Global) ask() {
	e := &g.effects
	if e.round = g.round; g.db == nil && g.looked() {
		e.Wake = g.opening.until
	}
	if g.db != nil && !g.now.Before(g.lookAt) {
		g.parts[0].doubt, g.lookAt = true, g.now.Add(globalLookInterval)
	}
	for i, first := 0, g.turn; i < len(g.parts) && g.asking < MaxGlobalRequests; i++ {
		n := (first + i) % len(g.parts)
		switch p := g.parts[n]; {
		case p.asked:
			continue
		case !p.pause.over(g.now):
			soonest(&e.Wake, p.pause.until)
			continue
		case !p.known || p.doubt:
			e.Fence = append(e.Fence, Fence{Topic: g.topic, Partition: record.Partition(n), OnlyLook: true})
		case g.db == nil || g.view == nil && p.next >= p.end:
			continue
		default:
			e.Fetch = append(e.Fetch, Fetch{
				Topic: g.topic, Partition: record.Partition(n), From: p.next, MaxBytes: DefaultMaxFetchBytes, Changelog: true,
			})
		}
		g.parts[n].asked, g.asking, g.turn = true, g.asking+1, n+1
	}
}
