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

// The limits of a Store.
const (
	// Stale is how long a job instance may go without a report before it is forgotten.
	Stale = 30 * time.Second

	maxInstances      = 2048
	maxInstancesOfApp = 256 // application

	// The limits on the size of the operators and topics of all instances, and of those of one application. They must fit into
	// the node's report along with its own metrics. Beyond a limit, an instance is stored without its operators and topics.
	maxWeight      = 4 << 20
	maxWeightOfOne = 1 << 20

	// maxObjects bounds the memory of decoded JSON, in which "{}" becomes a whole line.
	maxObjects = 64 << 10
)

// Store holds the latest metrics of the job instances that report to this node. It is safe for concurrent use.
type Store struct {
	logs *logbuffer.Buffer

	mu     sync.Mutex
	copies map[name]*posted
	weight int            // of all instances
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

// Copy is the latest state of one job instance. It is sent between nodes as JSON, and is read-only.
type Copy struct {
	App       string
	Instance  record.MemberID
	StartedMs int64
	Age       time.Duration // of the metrics
	Ended     bool
	Figures   Figures
}

// NewStore returns an empty Store, which puts log lines into logs.
func NewStore(logs *logbuffer.Buffer) *Store {
	return &Store{logs: logs, copies: map[name]*posted{}, ofApp: map[string]int{}}
}

// Take decodes and stores a report of an application, for which the sender is already authorized. It does not retain the bytes.
// The error is meant for the sender.
func (b *Store) Take(app string, text []byte, now time.Time) error {
	if err := plan.CheckTopicName(app); err != nil {
		return fmt.Errorf("the group is no application: %w", err)
	}
	if len(text) > maxBytes || bytes.Count(text, []byte{','}) > maxObjects {
		return fmt.Errorf("a report of %d bytes is too large", len(text))
	}
	var in Report
	if err := json.Unmarshal(text, &in); err != nil {
		return fmt.Errorf("the report cannot be read: %.200s", err.Error())
	}
	c := Copy{App: app, Instance: in.Instance, StartedMs: in.StartedMs, Ended: in.Ended}
	if !in.Ended {
		c.Figures = in.Figures.bounded()
	}
	fresh, err := b.post(&posted{c, in.Number, now, c.Figures.weight()})
	if fresh {
		instance := strconv.FormatUint(uint64(in.Instance), 10)
		for _, l := range in.Lines[:min(len(in.Lines), MaxLines)] {
			b.logs.Take(app, instance, l, now)
		}
	}
	return err
}

// post stores a report, and returns whether it is new rather than a duplicate.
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
	if same >= maxInstancesOfApp || len(b.copies) >= maxInstances {
		return fmt.Errorf("the node keeps the metrics of %d instances of a job, and of %d in all", maxInstancesOfApp, maxInstances)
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

// Copies returns the job instances that have reported recently, in no order.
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

// Running merges the Copies of several nodes: it keeps the newest state of each instance, unless the instance has ended. After a
// group's coordinator moves, two nodes know the instance for a while.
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
