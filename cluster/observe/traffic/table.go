package traffic

import (
	"cmp"
	"hash/maphash"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Reserved names.
const (
	// Other stands for the clients, or the topics, that came when the table was full.
	Other = "(other)"
	// Nameless stands for clients that have sent no id.
	Nameless = "(no id)"
	// Console is the client whose reads are not counted, so that looking at the traffic does not change it.
	Console = "millstream-console"
	// InProcess is the Remote of an embedding program's clients. The engine's own requests use caller.Local.
	InProcess = "in-process"
)

const (
	slots      = 8192 // of pairs; a power of two
	otherSlots = 1024 // for topics whose pairs have found no slot
	probes     = 16   // slots probed for a pair

	maxClientBytes = 128

	// keepSeconds is how long a pair is kept without a record. Flows lists it a second longer, so that a pair that is no longer
	// listed restarts from zero and never returns with its old counts.
	keepSeconds = 60
)

// Table holds the counts of a node. It is safe for concurrent use. The nil Table counts nothing.
type Table struct {
	began  time.Time
	seed   maphash.Seed
	serial atomic.Uint64
	pairs  [slots]atomic.Pointer[Count]
	others [otherSlots]atomic.Pointer[Count]
	rest   [2][probes]atomic.Pointer[Count] // of writes and of reads
}

type key struct {
	client, topic string
	reads         bool
}

// Count is what one client writes to a topic, or reads of it. The nil Count counts nothing.
type Count struct {
	key
	serial         uint64
	last           atomic.Int64 // last use, in seconds since the table was created
	records, bytes atomic.Int64
}

// Flow is a snapshot of a Count. Its counters only grow while Serial stays the same. Several flows may have the same client and
// topic.
type Flow struct {
	Serial  uint64 `json:"serial"`
	Client  string `json:"client"` // valid UTF-8
	Topic   string `json:"topic"`
	Reads   bool   `json:"reads,omitempty"`
	Records int64  `json:"records"`
	Bytes   int64  `json:"bytes"`
}

// New makes an empty table.
func New() *Table { return &Table{began: time.Now(), seed: maphash.MakeSeed()} }

// Writer returns the Count for a client's writes to a topic; nil for the engine itself.
func (t *Table) Writer(who caller.Who, topic string) *Count {
	if t == nil || isEngine(who) {
		return nil
	}
	return t.count(key{client: who.ClientID, topic: topic})
}

// Reader returns the Count for a client's reads of a topic; nil for the engine itself and for the console.
func (t *Table) Reader(who caller.Who, topic string) *Count {
	if isEngine(who) {
		return nil
	}
	return t.Taker(who, topic)
}

// Taker is Reader for queue deliveries. The engine takes only on behalf of clients, so its takes count too.
func (t *Table) Taker(who caller.Who, topic string) *Count {
	if t == nil || who.ClientID == Console {
		return nil
	}
	return t.count(key{client: who.ClientID, topic: topic, reads: true})
}

// Add counts records, and their size in bytes.
func (c *Count) Add(records, bytes int) {
	if c != nil {
		c.records.Add(int64(records))
		c.bytes.Add(int64(bytes))
	}
}

// Flows lists the pairs that had records within the last minute, in no order.
func (t *Table) Flows() []Flow {
	var all []Flow
	now := t.now()
	for _, part := range [...][]atomic.Pointer[Count]{t.pairs[:], t.others[:], t.rest[0][:], t.rest[1][:]} {
		for i := range part {
			c := part[i].Load()
			if c == nil || now-c.last.Load() > keepSeconds || c.records.Load() == 0 {
				continue
			}
			all = append(all, Flow{
				Serial: c.serial, Client: cmp.Or(strings.ToValidUTF8(c.client, "\uFFFD"), Nameless), Topic: c.topic, Reads: c.reads,
				Records: c.records.Load(), Bytes: c.bytes.Load(),
			})
		}
	}
	return all
}

func isEngine(who caller.Who) bool { return who.Remote == "" || who.Remote == caller.Local("").Remote }

func (t *Table) now() int64 { return int64(time.Since(t.began) / time.Second) }

func (t *Table) count(k key) *Count {
	now := t.now()
	k.client = k.client[:min(len(k.client), maxClientBytes)]
	if c := t.find(t.pairs[:], k, now); c != nil {
		return c
	}
	k.client = Other
	if c := t.find(t.others[:], k, now); c != nil {
		return c
	}
	k.topic = Other
	if k.reads {
		return t.find(t.rest[1][:], k, now)
	}
	return t.find(t.rest[0][:], k, now)
}

// find returns the Count of a key, and creates it if there is room; else nil.
func (t *Table) find(in []atomic.Pointer[Count], k key, now int64) *Count {
	at := maphash.String(t.seed, k.client)*31 + maphash.String(t.seed, k.topic)
	for {
		var free *atomic.Pointer[Count]
		var old *Count
		for i := range uint64(probes) {
			slot := &in[(at+i)&uint64(len(in)-1)]
			c := slot.Load()
			if c != nil && now-c.last.Load() < keepSeconds {
				if c.key != k {
					continue
				}
				if c.last.Load() < now { // most requests write nothing here
					c.last.Store(now)
				}
				return c
			}
			if free == nil {
				free, old = slot, c
			}
			if c == nil { // slots are never emptied, so the key is in no later slot
				break
			}
		}
		if free == nil {
			return nil
		}
		c := &Count{key: key{strings.Clone(k.client), strings.Clone(k.topic), k.reads}, serial: t.serial.Add(1)}
		c.last.Store(now)
		if free.CompareAndSwap(old, c) {
			return c
		}
	}
}
