package audit

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

// The limits of a Log. Changes have a queue of their own, so that a flood of denials cannot hide one.
const (
	queueBytes   = 8 << 20 // of each queue
	maxPerSource = 2000    // distinct events of one user, or of one unauthenticated address, in a period
	maxPerPeriod = 20_000  // distinct events of all sources
	textBytes    = 256     // of a field
	detailBytes  = 4 << 10
)

// period is how long repeats of an event are only counted.
const period = time.Minute

// linger is how long events wait to be batched, so that many authentications cost few writes.
const linger = 100 * time.Millisecond

// Options are the settings of a Log. All are needed.
type Options struct {
	Now     func() time.Time
	Dropped func(events int) // must not block
}

// Log queues events and writes them in the background. It is safe for concurrent use.
type Log struct {
	o    Options
	wake chan struct{}

	mu              sync.Mutex
	changes, others queue
	seen            map[Event]int // the repeats of this period
	sources         map[string]int
	dropped         int // since the last Dropped record
}

// Record is an event as it is stored in the topic.
type Record struct {
	Time   time.Time `json:"time"`
	Member uint64    `json:"member"`
	Event
	Repeats int `json:"repeats,omitempty"` // how often it has happened again since its first record, from any port of the address
	Count   int `json:"count,omitempty"`   // of events that were Dropped
}

type queue struct {
	records []Record
	bytes   int
}

// New makes a log. Events wait in it until Run.
func New(o Options) *Log {
	return &Log{o: o, wake: make(chan struct{}, 1), seen: map[Event]int{}, sources: map[string]int{}}
}

// Note takes an event. It does not block.
func (l *Log) Note(e Event) {
	e = e.bounded()
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Kind == Changed {
		l.add(&l.changes, Record{Event: e})
		return
	}
	same := e
	same.Remote, same.Detail = hostOf(e.Remote), ""
	if _, ok := l.seen[same]; ok {
		l.seen[same]++
		return
	}
	source := "user " + e.User
	if e.Kind == LoginFailed || e.User == "" { // any client can claim that name
		source = same.Remote
	}
	if len(l.seen) >= maxPerPeriod || l.sources[source] >= maxPerSource {
		l.drop(1)
		return
	}
	l.seen[same] = 0
	l.sources[source]++
	l.add(&l.others, Record{Event: e})
}

func hostOf(remote string) string {
	if host, _, err := net.SplitHostPort(remote); err == nil {
		return host
	}
	return remote
}

// bounded truncates the fields that clients control, and copies them so that they do not keep a request in memory.
func (e Event) bounded() Event {
	for _, text := range []*string{&e.User, &e.ClientID, &e.Name, &e.Error} {
		*text = cut(*text, textBytes)
	}
	e.Detail = cut(e.Detail, detailBytes)
	return e
}

func cut(text string, most int) string {
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "…"
	}
	return strings.Clone(text)
}

func (l *Log) add(q *queue, r Record) {
	size := 256 + len(r.User) + len(r.ClientID) + len(r.Name) + len(r.Detail) + len(r.Error)
	if q.bytes+size > queueBytes {
		l.drop(max(1, r.Repeats))
		return
	}
	r.Time = l.o.Now().UTC()
	q.records, q.bytes = append(q.records, r), q.bytes+size
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *Log) drop(events int) {
	l.dropped += events
	l.o.Dropped(events)
}

// Run passes the node's records to write, as JSON, until ctx ends, and then passes the rest. write may block, and returns how
// many records it could not store.
func (l *Log) Run(ctx context.Context, member uint64, write func(records [][]byte) (lost int)) {
	periods := time.NewTicker(period)
	defer periods.Stop()
	for over := false; !over; {
		select {
		case <-l.wake:
			_ = backoff.Sleep(ctx, linger) // the next turn of the loop sees a canceled context
		case <-periods.C:
			l.endPeriod()
		case <-ctx.Done():
			l.endPeriod()
			over = true
		}
		var texts [][]byte
		for _, r := range l.take() {
			r.Member = member
			text, _ := json.Marshal(r) // cannot fail for strings, numbers and a current time
			texts = append(texts, text)
		}
		if len(texts) == 0 {
			continue
		}
		if lost := write(texts); lost > 0 {
			l.mu.Lock()
			l.drop(lost)
			l.mu.Unlock()
		}
	}
}

// endPeriod queues the counts of repeated and of dropped events.
func (l *Log) endPeriod() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for e, repeats := range l.seen {
		if repeats > 0 {
			l.add(&l.others, Record{Event: e, Repeats: repeats})
		}
	}
	l.seen, l.sources = map[Event]int{}, map[string]int{}
	if l.dropped > 0 {
		l.others.records = append(l.others.records, Record{Time: l.o.Now().UTC(), Event: Event{Kind: Dropped}, Count: l.dropped})
		l.dropped = 0
	}
}

// take empties the queues, and returns the records by time.
func (l *Log) take() []Record {
	l.mu.Lock()
	all := append(l.others.records, l.changes.records...)
	l.changes, l.others = queue{}, queue{}
	l.mu.Unlock()
	slices.SortStableFunc(all, func(a, b Record) int { return a.Time.Compare(b.Time) })
	return all
}
