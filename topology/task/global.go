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

// Global maintains the copy of one global table on a host. It calls no user code and writes to no log. It is not safe for
// concurrent use.
//
//	Described → get every partition's offsets → open the store, wipe it if stale → fetch to the ends → publish → follow
//
// Whenever the store turns out not to match the topic, Global withdraws it from readers and starts over.
//
// Invariant: the rows are the replay of the topic's committed records, up to the offsets in their mark.
type Global struct {
	cfg     GlobalConfig
	topic   string
	now     time.Time
	effects GlobalEffects

	parts  []*globalPart
	asking int // requests in flight
	turn   int // the partition that is asked first
	round  int // how often it has started over: responses of older rounds are dropped
	lookAt time.Time

	db      state.StateDB // nil: not open
	view    *View         // nil: not published
	id      record.TopicID
	opening pause
	openBy  time.Time
	records int
}

// GlobalConfig configures a Global.
type GlobalConfig struct {
	App    string
	Store  *plan.Store  // one of Graph.Globals
	Copy   *GlobalCopy  // where readers find the rows
	States state.States // has the rows, unless the store is InMemory

	Retried func(err error) // called when something failed and is retried
	Wiped   func(why error) // called when the rows were wiped
}

// globalPart is the read state of one partition of the topic.
type globalPart struct {
	start, end record.Offset // when reading began
	tombstones record.Offset // below it, tombstones had been compacted away then
	from, next record.Offset // where reading began, and the first record that is not in the rows

	known   bool // start, end and tombstones are valid
	recheck bool // its offsets must be checked again
	asked   bool
	pause   pause
}

// GlobalEffects is the effects of one Step of a Global.
type GlobalEffects struct {
	Fence []Fence
	Fetch []Fetch
	Wake  time.Time // as in Effects
	round int
}

// globalResponse is a Fenced or a Fetched, with the request that it belongs to.
type globalResponse struct {
	Input
	partition record.Partition
	round     int
}

// MaxGlobalRequests limits the requests in flight of a Global.
const MaxGlobalRequests = 256

// globalLookInterval is how often a Global checks whether its topic was recreated.
const globalLookInterval = 5 * time.Second

// globalInfix stands between application and store in the name of a database.
const globalInfix = "/global-"

// GlobalName is the name of the database of a global table.
func GlobalName(app, store string) string { return app + globalInfix + store }

// ParseGlobalName is the inverse of GlobalName.
func ParseGlobalName(name string) (app, store string, ok bool) { return strings.Cut(name, globalInfix) }

// NewGlobal returns a Global. Its first input is Described.
func NewGlobal(cfg GlobalConfig) *Global { return &Global{cfg: cfg, topic: cfg.Store.Node.Topic} }

// Carry passes effects to the ports. Each response goes to deliver once, on any goroutine.
func (e GlobalEffects) Carry(p Ports, app string, deliver func(Input)) {
	id := ID{App: app, Sub: plan.NoSub}
	for _, f := range e.Fence {
		p.Fence(id, f, func(a Fenced) { deliver(globalResponse{a, f.Partition, e.round}) })
	}
	for _, f := range e.Fetch {
		p.Fetch(id, f, func(a Fetched) { deliver(globalResponse{a, f.Partition, e.round}) })
	}
}

// Discard releases the fetched bytes of an input that no Step will take.
func Discard(in Input) {
	if a, ok := in.(globalResponse); ok {
		in = a.Input
	}
	release(in)
}

// Step takes Described, whenever the number of partitions may have changed, Tick, or what Carry has delivered. It may block on
// the disk. After an error, only Close may be called.
func (g *Global) Step(now time.Time, in Input) (GlobalEffects, error) {
	defer Discard(in)
	g.now, g.effects = now, GlobalEffects{}
	err := g.take(in)
	if f := g.cfg.Copy.failed.Swap(nil); err == nil && f != nil && f.of == g.view {
		err = g.repair(f.err)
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

// Close withdraws the store from readers and closes it, which may block on the disk. It is idempotent.
func (g *Global) Close() error {
	db := g.db
	g.cfg.Copy.view.Store(nil)
	g.db, g.view = nil, nil
	if db == nil {
		return nil
	}
	return db.Close()
}

func (g *Global) take(in Input) error {
	switch in := in.(type) {
	case Described:
		return g.resize(in.Partitions)
	case globalResponse:
		g.asking--
		if in.round != g.round {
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

// resize handles a new partition count. While the topic does not exist, the rows are kept.
func (g *Global) resize(partitions int) (err error) {
	if partitions > 0 && partitions < len(g.parts) {
		err = g.startOver()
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

// startOver closes the store and forgets the topic's state. Whether the rows are still valid is decided when the store is
// opened.
func (g *Global) startOver() error {
	g.round, g.records = g.round+1, 0
	for i := range g.parts {
		g.parts[i] = &globalPart{}
	}
	g.cfg.Copy.loaded.Store(nil)
	return g.Close()
}

// giveUp wipes the store, which can be rebuilt from the topic.
func (g *Global) giveUp(why error) error {
	if err := g.startOver(); err != nil {
		why = errors.Join(why, err)
	}
	return g.wipe(why)
}

// repair handles an error of the database.
func (g *Global) repair(err error) error {
	g.opening.begin(g.now)
	switch fault.CodeOf(err) {
	case fault.CorruptRecord:
		return g.giveUp(err)
	case fault.StorageError, fault.DiskFull:
		g.cfg.Retried(errors.Join(err, g.startOver()))
		return nil
	}
	return err
}

// later schedules another check of a partition after a backoff, unless the error is permanent.
func (g *Global) later(n record.Partition, p *globalPart, err error) error {
	err = fmt.Errorf("read %s/%d@%d: %w", g.topic, n, p.next, err)
	switch code := fault.CodeOf(err); {
	case code == fault.OffsetOutOfRange, code == fault.UnknownTopicOrPartition:
	case code == fault.CorruptRecord, !code.Retryable():
		return err
	}
	g.cfg.Retried(err)
	p.recheck = true
	p.pause.begin(g.now)
	return nil
}

func (g *Global) takeLook(n record.Partition, p *globalPart, a Fenced) error {
	if a.Err != nil {
		return g.later(n, p, a.Err)
	}
	p.recheck = false
	another := a.ID != g.id && slices.ContainsFunc(g.parts, func(p *globalPart) bool { return p.known })
	switch g.id = a.ID; {
	case another && g.db == nil:
		return g.startOver()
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
	if len(a.Batches) == 0 && p.next < a.End { // records exist, but none were returned
		p.pause.begin(g.now)
		return nil
	}
	before := p.next
	p.next = next
	if next > before {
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
		return g.repair(err)
	}
	return nil
}

// publish reports the progress to readers, and gives them the store once it has reached the end offsets.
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

// ask sends the next request for every partition without one. Above the limit, partitions take turns, and those that block the
// tasks come first.
func (g *Global) ask() {
	e := &g.effects
	e.round = g.round
	if g.db == nil && g.looked() {
		e.Wake = g.opening.until
	}
	if g.db != nil && !g.now.Before(g.lookAt) {
		g.parts[0].recheck, g.lookAt = true, g.now.Add(globalLookInterval)
	}
	for i, first := 0, g.turn; i < len(g.parts) && g.asking < MaxGlobalRequests; i++ {
		n := (first + i) % len(g.parts)
		switch p := g.parts[n]; {
		case p.asked:
			continue
		case !p.pause.over(g.now):
			soonest(&e.Wake, p.pause.until)
			continue
		case !p.known || p.recheck:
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
