package stream

import (
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Config is what one incarnation of a stream begins with.
type Config struct {
	Name     string // for errors: "orders/0"
	Topic    record.TopicID
	Settings Settings
	Secret   string                                    // random, and known to no client; see position.proof
	Cache    func(wipe bool) (index.Cache, error)      // as index.Options.Open; a Step calls it
	Zone     func(name string) (*time.Location, error) // as time.LoadLocation; a Step calls it. Nil: there are no zones.
}

// Core is one incarnation of a stream. One goroutine at a time uses it.
type Core struct {
	name     string
	topic    record.TopicID
	secret   string
	cache    func(wipe bool) (index.Cache, error)
	loadZone func(name string) (*time.Location, error)
	settings Settings
	mappings mappings

	now     time.Time     // by the node's own clock: for deadlines, backoffs and timers
	wall    time.Time     // by the median clock: for the index, the queues, and timestamps
	ahead   time.Duration // see SetClock
	out     Effects
	stopped error
	paused  bool // see Pause
	timers  timers

	view        View      // the most advanced view seen so far
	stableSince time.Time // since when an open transaction has kept view.LastStable where it is

	index   *index.Index // nil until the rows are loaded, and something needs it
	serving bool         // the index is built, and the queues are restored
	follower
	retention
	unindexed unindexed

	waiters []*waiter // requests but Publish, in the order of their arrival
	pub     publisher
	marking marking
	saver   saver
	trimmer trimmer
	skipper skipper

	reads      reads
	totals     totals
	scheduling scheduling

	republishing republishing

	sourcing  sourcing
	positions positions
	tails     []*tail // of the streams that copy this one
	deletions deletions

	unlistedBefore record.Offset // the stream's start when this incarnation began that list

	queues        map[string]*slot
	names         []string // of the queues, ascending
	all, live     routes   // to all queues, and to those that are not dormant
	touched       []*slot  // to tend
	toMakeDormant []*slot  // to make dormant
	evictedFrom   []*slot  // for countEvicted
	evicted       evictions
	dormant       dormantWatch
	transient     int
	weight        int // of all queues
	lastMade      time.Time

	takers              map[ReqID]*taker
	deadLetterWrites    map[uint64]deadLetterWrite
	lastDeadLetterWrite uint64
}

// New returns a core. Its first Step requests the rows.
func New(cfg Config) *Core {
	c := &Core{
		name: cfg.Name, topic: cfg.Topic, secret: cfg.Secret, cache: cfg.Cache, loadZone: cfg.Zone, settings: cfg.Settings,
		queues: map[string]*slot{}, takers: map[ReqID]*taker{}, deadLetterWrites: map[uint64]deadLetterWrite{},
		pub: publisher{ids: map[string]idPlace{}}, positions: positions{byID: map[string]*position{}, byTag: map[string]*position{}},
	}
	c.compileMappings()
	return c
}

// Step takes events in order, and returns what must happen. It reads no clock, and does no I/O except through the index's cache.
// After Effects.Stop it does nothing.
func (c *Core) Step(now time.Time, inputs ...Input) Effects {
	if c.stopped != nil && !c.awaitsAppends() {
		return Effects{Stop: c.stopped}
	}
	c.out, c.republishing.bytes = Effects{}, 0
	c.setTime(now)
	for _, in := range inputs {
		c.accept(in)
	}
	if c.stopped == nil {
		c.advance()
	}
	if c.index != nil && c.index.Err() != nil { // the index's results in this Step may be wrong
		c.stopped = fault.New(fault.LeaderNotAvailable, "the index of %s is made again: %w", c.name, c.index.Err())
		c.out = Effects{Counts: Counts{Queues: c.out.Counts.Queues}}
	} else if c.awaitsAppends() {
		return c.out
	} else if c.stopped != nil {
		c.refuseAll()
	}
	out := c.out
	out.Stop, c.out = c.stopped, Effects{}
	return out
}

// awaitsAppends reports whether a deposed stream delays its end. Only the responses to its appends tell publishers which records are
// stored, and which may go to the next leader.
func (c *Core) awaitsAppends() bool {
	code := fault.CodeOf(c.stopped)
	return len(c.pub.flights) > 0 && (code == fault.NotLeader || code == fault.FencedLeaderEpoch)
}

// Close closes the cache, and may block on the disk. The core is not used afterwards.
func (c *Core) Close() {
	if c.index != nil {
		_ = c.index.Close() // a cache that is damaged is wiped by the next incarnation
	}
}

func (c *Core) accept(in Input) {
	switch in := in.(type) {
	case Request:
		c.onRequest(in)
	case Resume:
		c.paused = false
	case Deposed:
		c.stop(c.deposed())
	case Cancel:
		c.onCancel(in.Req)
	case Missing:
		c.onMissing(in.Offsets)
	case Configure:
		c.onConfigure(in.Settings)
	case Loaded:
		c.onLoaded(in)
	case Saved:
		c.onSaved(in.Err)
	case Fetched:
		c.onFetched(in)
	case Read:
		c.onRead(in)
	case OriginRead:
		c.onOriginRead(in)
	case Searched:
		c.onSearched(in)
	case Kept:
		c.onKept(in.Err)
	case Skipped:
		c.onSkipped(in.Err)
	case Watched:
		c.onWatched(in.View)
	case Appended:
		c.onAppended(in)
	case Trimmed:
		c.onTrimmed(in.Err)
	case Buried:
		c.onBuried(in)
	}
}

// advance does all that can be done now.
func (c *Core) advance() {
	c.timers.fire(c.now)
	c.load()
	if !c.paused {
		c.serveUnindexed()
	}
	c.follow()
	if c.stopped != nil {
		return
	}
	if !c.paused {
		c.mark()
		c.fireSchedules()
		c.copySources()
		c.serve()
		c.serveTails()
	}
	c.publish()
	c.read()
	c.watch()
	if c.serving || c.unindexed.used {
		c.save()
	}
	if c.serving {
		c.trim()
	}
	if c.sweeping && c.serving && !c.paused {
		c.wakeAt(c.now)
	}
	c.wakeAt(c.timers.next())
	c.out.Idle = c.idle()
}

func (c *Core) idle() bool {
	busy := len(c.timers) + len(c.waiters) + len(c.takers) + len(c.deadLetterWrites) + len(c.pub.line) + len(c.pub.flights) + c.transient
	started := c.ready() || c.rowsLoaded && c.index == nil
	return busy == 0 && started && !c.settings.Stream.Tended() && c.saved() && !c.trimmer.busy()
}

// ready reports whether the index is the stream as it stands at the index's end.
func (c *Core) ready() bool { return c.serving && !c.sweeping }

func (c *Core) onConfigure(s Settings) {
	old := c.settings
	c.settings = s
	if s.Stream != old.Stream {
		c.compileMappings()
	}
	if c.index != nil {
		c.index.SetStoresGaps(s.StoresGaps)
		c.index.SetStoresRollups(s.StoresRollups)
	}
	if c.serving {
		c.index.SetLimits(s.Limits)
		if c.index.Unsaved() {
			c.saver.at = c.now // until then, the next incarnation would bring back what the old limits have removed
		}
	}
	switch {
	case c.index == nil:
	case s.Prefix != old.Prefix, s.maxSubjects() != old.maxSubjects(), !c.serving && s.Limits != old.Limits,
		changesSchedules(rulesOf(old), c.rules()):
		c.reindex()
	case c.serving && (c.rules().Retention != rulesOf(old).Retention || s.Mirrored != old.Mirrored):
		c.beginRetention()
	}
}

// see records the state of the log.
func (c *Core) see(v View) {
	if !v.Leads {
		return
	}
	c.view.Term, c.view.TermStart = v.Term, v.TermStart
	grown := v.HighWatermark > c.view.HighWatermark || v.LastStable > c.view.LastStable
	if v.LastStable > c.view.LastStable || v.LastStable == c.view.LastStable && v.Open && !c.view.Open {
		c.view.LastStable, c.view.Open, c.stableSince = v.LastStable, v.Open, c.now
	}
	c.view.LogStart, c.view.End = max(c.view.LogStart, v.LogStart), max(c.view.End, v.End)
	c.view.HighWatermark = max(c.view.HighWatermark, v.HighWatermark)
	if grown {
		c.wakeUnindexed()
	}
}

// blockedByTransaction reports whether the index has reached an open transaction.
func (c *Core) blockedByTransaction() bool {
	return c.serving && c.view.Open && c.index.End() >= c.view.LastStable
}

// noRules are those of a topic that has no config.Stream.
var noRules config.Stream

func rulesOf(s Settings) *config.Stream {
	if s.Stream == nil {
		return &noRules
	}
	return s.Stream
}

func (c *Core) rules() *config.Stream { return rulesOf(c.settings) }

func (c *Core) reply(req ReqID, answer any) {
	c.out.Replies = append(c.out.Replies, Reply{req, answer})
}

func (c *Core) wakeAt(t time.Time) { c.out.Wake = earlier(c.out.Wake, t) }

// due reports whether a time has come, and else asks for a Tick then.
func (c *Core) due(t time.Time) bool {
	if t.After(c.now) {
		c.wakeAt(t)
		return false
	}
	return true
}

// lastMoment is the latest time to respond to a request, so that its sender gets the reason rather than a timeout.
func (c *Core) lastMoment(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return deadline
	}
	return deadline.Add(-min(max(deadline.Sub(c.now), 0)/10, 100*time.Millisecond))
}

func (c *Core) stop(err error) {
	if c.stopped == nil {
		c.stopped = err
	}
}

func (c *Core) deposed() error {
	return fault.New(fault.NotLeader, "%s is not led here any more", c.name).WithHint("try again")
}
