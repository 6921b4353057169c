package memory

// The limit is divided in five steps:
//
//  1. An eighth is left to the garbage collector, and baseBytes to what no share counts: metadata, replicas, the log's index.
//  2. Requests and responses get a quarter, and explicit settings their value.
//  3. Shares that have a setting with a default get it. If that left the others less than half of what they want, all shrink.
//  4. The other shares get what they want, or equal fractions of it, from what is left. None gets less than it needs to work.
//  5. On a large machine, the shares that grow with the load divide what is still left.
//
// Example: of 1,536 MiB, 1,280 remain after step 1 and 896 after step 2. Queries, state stores and the tail cache want 501 and get
// them. The others want 656 and get 395.

import (
	"cmp"
	"math"
	"runtime/debug"
)

const mib = 1 << 20

// The defaults of the shares that have a setting.
const (
	DefaultStateBytes     = 128 * mib
	DefaultTailCacheBytes = 32 * mib
	DefaultQueryBytes     = 256 * mib
)

// The least values of the settings.
const (
	MinLimit        = 128 * mib
	MinRequestBytes = 64 * mib
	MinStateBytes   = 8 * mib
)

const (
	baseBytes     = 64 * mib
	unknownMemory = 2 << 30 // assumed where neither the machine nor Go's limit tells

	beyondAnyMachine = 1 << 58 // a setting that stands for "no limit" must not overflow the sums
)

// Available is the memory that the process may use: the machine's, or Go's memory limit if that is lower.
func Available() int64 {
	machine, limit := machineMemory(), debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		return cmp.Or(machine, unknownMemory)
	}
	return min(cmp.Or(machine, limit), limit)
}

// Capacity is how far the heap can grow before the process is killed: the given bytes, if not 0, within the machine's memory. Go's
// limit is soft and does not count.
func Capacity(given int64) int64 {
	return min(cmp.Or(given, beyondAnyMachine), cmp.Or(machineMemory(), beyondAnyMachine))
}

// Settings is the input of Divide, in bytes. Only Limit is required; zero means the default.
type Settings struct {
	Limit     int64
	Capacity  int64 // counts only if it is above Limit
	InFlight  int64 // requests and responses together
	State     int64
	TailCache int64
	Query     int64 // one client query

	// IsBudget means that the node was told how much it may use, as the binary always is. Only then do State and EntryCache grow with Limit.
	IsBudget bool

	// A node has no share for a feature that it lacks.
	SQL, Connectors, Tiering bool
}

// queryBufferBytes is the room for a query's plan and fetched records, which Settings.Query does not count.
const queryBufferBytes = 16 * mib

// wholeQuery is what one client must be able to hold so that its query can reach an explicit limit, or 0 without one.
func (s Settings) wholeQuery() int64 {
	if s.Query == 0 {
		return 0
	}
	return min(s.Query, beyondAnyMachine) + queryBufferBytes
}

// Plan has the size of each share, in bytes.
type Plan struct {
	Limit    int64
	Capacity int64 // as in Settings

	Requests   int64 // that are being read or served
	Responses  int64 // that clients have not read yet
	Queries    int64 // client queries and cursors
	State      int64 // memtables and caches of state stores
	Tasks      int64 // tasks' changed rows, unsent output and records read ahead
	TailCache  int64
	ReadCache  int64 // of the log, for readers that are behind
	Connectors int64
	Workers    int64 // workers' batches, and calls of actors
	Tiering    int64 // uploads and remote reads
	Backups    int64

	Query int64 // the part of Queries that one query may hold

	Tails      int64 // the batches that the replicas' tail caches divide
	EntryCache int64 // of the log store; a part of TailCache only if that is a setting
}

// InFlight is the memory of requests and responses together.
func (p Plan) InFlight() int64 { return p.Requests + p.Responses }

// An upload of tiered storage holds one part of its object, and what it has read of the log.
const (
	uploadBytes = 18 * mib
	maxUploads  = 8
)

// Uploads is how many uploads of tiered storage may run at a time. They get three fifths of its share.
func (p Plan) Uploads() int { return int(min(max(p.Tiering*3/5/uploadBytes, 1), maxUploads)) }

// RemoteChunks is the memory for chunks of remote segments. Their indexes and the queue of the disk cache take half as much again.
func (p Plan) RemoteChunks() int64 { return max(0, p.Tiering-int64(p.Uploads())*uploadBytes) * 2 / 3 }

// Total is the sum of the shares.
func (p Plan) Total() int64 {
	settings := min(p.InFlight(), beyondAnyMachine) + min(p.State, beyondAnyMachine) + min(p.TailCache, beyondAnyMachine)
	return settings + p.Queries + p.Tasks + p.ReadCache + p.Connectors + p.Workers + p.Tiering + p.Backups
}

// Overcommitted reports whether the shares, when all are full, leave the node too little of its limit. That happens with large
// explicit settings, and with a very low limit.
func (p Plan) Overcommitted() bool { return p.Total()+baseBytes > p.Limit }

// claim is what a share asks for.
type claim struct {
	share       *int64
	least, want int64
}

// Divide plans the shares.
func Divide(s Settings) Plan {
	p := Plan{Limit: s.Limit, Capacity: s.Capacity, State: s.State, TailCache: s.TailCache}
	inFlight := cmp.Or(s.InFlight, DefaultInFlight(s.Limit))
	p.Requests, p.Responses = inFlight/2, inFlight-inFlight/2
	if s.SQL && s.wholeQuery() >= DefaultQueryBytes {
		// A limit above the default is for a rare large query, and often stands for "no limit". The others do not shrink for it.
		p.Queries = queriesFor(DefaultQueryBytes)
	}

	defaults, others := p.claims(s)
	room := p.spare()
	leastOfOthers, wantOfOthers := sums(others)
	grant(defaults, room-max(leastOfOthers, min(wantOfOthers/2, room/5*2)))
	grant(others, p.spare())

	p.divideRecent(s)

	sixteenth := max(0, p.spare()) / 16
	forTasks, forQueries := 4*sixteenth, 6*sixteenth
	if s.IsBudget && s.State == 0 { // a cache fills only half of this share, and leaves the rest to the garbage collector
		p.State, forTasks, forQueries = p.State+6*sixteenth, 2*sixteenth, 4*sixteenth
	}
	p.Tasks, p.Workers = p.Tasks+forTasks, p.Workers+sixteenth
	if s.Connectors {
		p.Connectors += sixteenth
	}
	if s.SQL {
		p.Queries = max(p.Queries+forQueries, queriesFor(s.wholeQuery()))
		p.Query = cmp.Or(s.Query, min(DefaultQueryBytes, p.Queries-p.Queries/4))
	}
	return p
}

// claims lists the shares that no setting has fixed: those that have a setting with a default, and the others.
func (p *Plan) claims(s Settings) (defaults, others []claim) {
	if s.State == 0 {
		defaults = append(defaults, claim{&p.State, MinStateBytes, DefaultStateBytes})
	}
	if s.TailCache == 0 {
		defaults = append(defaults, claim{&p.TailCache, 4 * mib, DefaultTailCacheBytes})
	}
	if s.SQL && s.wholeQuery() < DefaultQueryBytes { // a low limit for one query leaves room for more queries
		defaults = append(defaults, claim{&p.Queries, max(16*mib, queriesFor(s.wholeQuery())), queriesFor(DefaultQueryBytes)})
	}
	others = []claim{
		{&p.Tasks, 16 * mib, 128 * mib}, {&p.ReadCache, 8 * mib, 64 * mib}, {&p.Workers, 16 * mib, 64 * mib}, {&p.Backups, 24 * mib, 96 * mib},
	}
	if s.Connectors {
		others = append(others, claim{&p.Connectors, 8 * mib, 64 * mib})
	}
	if s.Tiering {
		others = append(others, claim{&p.Tiering, uploadBytes + 12*mib, maxUploads*uploadBytes + 96*mib})
	}
	return defaults, others
}

// DefaultInFlight is the memory of requests and responses together, unless a setting names it.
func DefaultInFlight(limit int64) int64 { return max(limit/4, MinRequestBytes) }

// queriesFor is the share in which one query can hold n bytes: a client gets three quarters of a pool.
func queriesFor(n int64) int64 {
	n = min(n, beyondAnyMachine)
	return n + (n+2)/3
}

// spare is what no share has yet. It may be negative.
func (p Plan) spare() int64 { return p.Limit - p.Limit/8 - baseBytes - p.Total() }

// grant gives each claim its least, and the same fraction of what it wants beyond that, as far as room allows.
func grant(claims []claim, room int64) {
	least, want := sums(claims)
	more := max(0, min(room, want)-least)
	for _, c := range claims {
		*c.share = c.least + (c.want-c.least)*more/(want-least)
	}
}

func sums(claims []claim) (least, want int64) {
	for _, c := range claims {
		least, want = least+c.least, want+c.want
	}
	return least, want
}
