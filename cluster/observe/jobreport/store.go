package jobreport

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// The limits of a board.
const (
	// Stale is how long a copy may be silent before it is forgotten.
	Stale = 30 * time.Second

	maxCopies      = 2048
	maxCopiesOfOne = 256 // application

	// The weight of the operators and topics of all copies, and of those of one application: it has to fit into the report of a
	// member, beside its own metrics. Beyond it a copy is known without them.
	maxWeight      = 4 << 20
	maxWeightOfOne = 1 << 20

	// maxObjects bounds what JSON becomes in memory, where "{}" is a whole line.
	maxObjects = 64 << 10
)

// Store has the newest figures of the copies that tell this member. It is safe for concurrent use.
type Store struct {
	book *logbuffer.Buffer

	mu     sync.Mutex
	copies map[name]*posted
	weight int            // of all copies
	ofApp  map[string]int // and by application, where it is not 0
}

type name struct {
	app      string
	instance record.MemberID
}

type posted struct {
	Copy
	number uint64
	at     time.Time
	weight int
}

// Copy is what is known of one copy of a job. It travels between members as JSON, and is read-only.
type Copy struct {
	App       string
	Instance  record.MemberID
	StartedMs int64
	Age       time.Duration // of the figures
	Ended     bool
	Figures   Figures
}

// NewStore makes an empty board, which puts lines into book.
func NewStore(book *logbuffer.Buffer) *Store {
	return &Store{book: book, copies: map[name]*posted{}, ofApp: map[string]int{}}
}

// Take reads a bulletin of an application, for which its sender may speak. It keeps none of the bytes. The error is for the sender.
func (b *Store) Take(app string, text []byte, now time.Time) error {
	if err := plan.CheckTopicName(app); err != nil {
		return fmt.Errorf("the group is no application: %w", err)
	}
	if len(text) > maxBytes || bytes.Count(text, []byte{','}) > maxObjects {
		return fmt.Errorf("a bulletin of %d bytes is too large", len(text))
	}
	var in Report
	if err := json.Unmarshal(text, &in); err != nil {
		return fmt.Errorf("the bulletin cannot be read: %.200s", err.Error())
	}
	c := Copy{App: app, Instance: in.Instance, StartedMs: in.StartedMs, Ended: in.Ended}
	if !in.Ended {
		c.Figures = in.Figures.bounded()
	}
	fresh, err := b.post(&posted{c, in.Number, now, c.Figures.weight()})
	if fresh {
		instance := strconv.FormatUint(uint64(in.Instance), 10)
		for _, l := range in.Lines[:min(len(in.Lines), MaxLines)] {
			b.book.Take(app, instance, l, now)
		}
	}
	return err
}

// post reports whether a bulletin comes for the first time.
func (b *Store) post(p *posted) (fresh bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := name{p.App, p.Instance}
	if was := b.copies[key]; was == nil {
		if err := b.makeRoom(p.App, p.at); err != nil {
			return true, err
		}
	} else if was.StartedMs == p.StartedMs && was.number >= p.number {
		return false, nil
	}
	b.forget(key)
	if f := &p.Figures; b.weight+p.weight > maxWeight || b.ofApp[p.App]+p.weight > maxWeightOfOne {
		f.Operators, f.Inputs, f.Outputs, p.weight = nil, nil, nil, 0
	}
	b.copies[key] = p
	b.weigh(p.App, p.weight)
	return true, nil
}

func (b *Store) makeRoom(app string, now time.Time) error {
	b.sweep(now)
	same := 0
	for key := range b.copies {
		if key.app == app {
			same++
		}
	}
	if same >= maxCopiesOfOne || len(b.copies) >= maxCopies {
		return fmt.Errorf("the member keeps the figures of %d copies of a job, and of %d in all", maxCopiesOfOne, maxCopies)
	}
	return nil
}

func (b *Store) sweep(now time.Time) {
	for key, p := range b.copies {
		if now.Sub(p.at).Abs() > Stale {
			b.forget(key)
		}
	}
}

func (b *Store) forget(key name) {
	if p := b.copies[key]; p != nil {
		b.weigh(p.App, -p.weight)
		delete(b.copies, key)
	}
}

func (b *Store) weigh(app string, more int) {
	b.weight += more
	b.ofApp[app] += more
	if b.ofApp[app] == 0 {
		delete(b.ofApp, app)
	}
}

// Copies are those that have told something lately, in no order.
func (b *Store) Copies(now time.Time) (all []Copy) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sweep(now)
	for _, p := range b.copies {
		c := p.Copy
		c.Age = now.Sub(p.at).Abs()
		all = append(all, c)
	}
	return all
}

// Running puts the Copies of several members together: the newest of each, unless that has ended. A copy whose group has
// moved is known to two members for a while.
func Running(all []Copy) (running []Copy) {
	newest := map[name]Copy{}
	for _, c := range all {
		if was, ok := newest[name{c.App, c.Instance}]; !ok || c.Age < was.Age {
			newest[name{c.App, c.Instance}] = c
		}
	}
	for _, c := range newest {
		if !c.Ended {
			running = append(running, c)
		}
	}
	return running
}
