package stream

// A stream with a mirror or sources pulls their records. Each source is a feed, which repeats three steps:
//
//	wait     a Tail without records, until the origin has one for it
//	read     a Tail of up to TailBytes
//	append   as one publish (copies.go), or for a mirror at the records' own offsets (mirror.go)
//
// The last two are a round. A stream has one round at a time, so its memory does not grow with its sources. A record that the stream
// rejects stops its feed, which tries it again with backoff. positions.go explains why each record is copied once.

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/mapping"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// tailWait is the period of an idle feed. It bounds how late the feed notices that its owner has lost a permission.
	tailWait = 5 * time.Second

	// shrunkFor is how long an origin must end before the position. For a shorter time, a deposed leader may have responded.
	shrunkFor = 15 * time.Second
)

// ReadOrigin requests a Tail of a source's origin, if that is the given topic and the source's owner may read it.
type ReadOrigin struct {
	Token  uint64
	Source config.StreamSource
	Origin record.TopicID
	Tail   Tail
	Waited bool // the owner's last OriginRead.Throttled has passed
}

// OriginRead is the response to a ReadOrigin. If Origin differs from the request's, nothing was read.
type OriginRead struct {
	Token  uint64
	Origin record.TopicID
	Tailed Tailed
	Holes  []Hole // all that are recorded for the origin
	Err    error

	Charged   int           // the bytes of the records, which count towards the owner's quotas
	Throttled time.Duration // not 0: the owner is over a quota, so there are no records

	NoRollups error // why the owner may not delete this stream's records
}

// Charge corrects OriginRead.Charged to what a round has cost. Bytes is negative if fewer records were copied than read.
type Charge struct {
	Owner config.Owner
	Bytes int
}

func (OriginRead) input() {}

// SourceStatus describes a stream's mirror, or one of its sources.
type SourceStatus struct {
	Key     string        // config.StreamSource.Key
	Next    record.Offset // the position in the origin
	Lag     int64         // records of the origin that wait, as of its last response
	Silent  time.Duration // since that response; -1 before the first of this incarnation
	Problem string        `json:",omitempty"` // why it does not copy, or what it has recently missed
}

// sourcing is the state of a stream's feeds.
type sourcing struct {
	feeds  []*feed
	of     *config.Stream // from which they were made
	built  bool
	token  uint64
	round  *copyRound
	search search
	held   map[string]time.Time // until when the owners wait for their quotas, by name
}

// feed is a source at work.
type feed struct {
	*position
	source     config.StreamSource
	transforms []*mapping.Mapping

	asked   uint64 // the token of its ReadOrigin in flight, or 0
	served  uint64 // that of its last round
	savedAt uint64 // it waits until positions.saved has this value
	again   retry

	heard       time.Time
	pending     int64
	shrunkSince time.Time
	trouble     error // of its last read
	refusal     error // of its next record, by this stream
	slowed      bool  // by a quota, for long, since it last caught up
	takesOver   bool  // its last Tail counts from the end of a source that it replaces
	logged      string
}

// copyRound is the records that a feed has read, until they are appended.
type copyRound struct {
	feed     *feed
	position *position
	Tailed
	noRollups error  // see OriginRead
	charge    Charge // what was charged for the records
	written   int    // the bytes of the copies so far

	read      bool
	appending record.Offset // for a mirror: the end of the append in flight, or 0
	count     int           // the records in it
}

// copySources does all that the feeds can do now.
func (c *Core) copySources() {
	s := &c.sourcing
	if !c.ready() {
		return
	}
	if !s.built || s.of != c.settings.Stream {
		c.buildFeeds()
	}
	if r := s.round; r != nil && r.read && r.position.Mirror {
		c.appendMirrored(r)
	}
	c.searchCopies()
	var next *feed
	for _, f := range s.feeds {
		switch {
		case f.Stopped || f.Unsearched || f.asked != 0 || s.round != nil && s.round.position == f.position:
		case f.Replace && !s.built: // the sources that it replaces are not retired yet
		case c.positions.saved < f.savedAt || !c.due(f.again.at):
		case f.pending == 0 || f.trouble != nil:
			c.ask(f, 0)
		case !c.due(s.held[f.source.Owner.Name]):
		case next == nil || f.served < next.served:
			next = f
		}
	}
	if next == nil || s.round != nil {
		return
	}
	limit := tailRecords
	if next.refusal != nil || c.settings.Shortage != nil {
		limit = 1
	}
	c.ask(next, limit)
	next.served, s.round = next.asked, &copyRound{feed: next, position: next.position}
}

// buildFeeds follows the settings. A source that is unchanged but for its start or its owner keeps its feed.
func (c *Core) buildFeeds() {
	s, ps := &c.sourcing, &c.positions
	old := s.feeds
	s.feeds, s.of, s.built, s.held = nil, c.settings.Stream, true, map[string]time.Time{}
	for _, source := range c.rules().Origins() {
		if c.settings.Mirrored { // the other cluster copies
			break
		}
		mirror := c.rules().IsMirror()
		id := positionID(fmt.Sprintf("%t %s", mirror, source.Key()))
		if ps.byID[id] == nil {
			ps.byID[id] = &position{id: id, Mirror: mirror, Rowless: ps.rowless && !mirror, Queue: source.Queue, Replace: !mirror,
				Added: c.wall.UTC()}
			ps.touch(ps.byID[id])
		}
		f := &feed{position: ps.byID[id], savedAt: ps.needed}
		if i := slices.IndexFunc(old, func(o *feed) bool { return o.position == f.position }); i >= 0 {
			f = old[i]
		} else if !f.Retired.IsZero() {
			f.Added, f.Retired, f.Succeeded, f.Replace, f.savedAt = c.wall.UTC(), time.Time{}, false, true, ps.demandSave(f.position)
		}
		f.source, f.Stream, f.Filters, f.transforms, f.again = source, source.Name, source.Filters(), nil, retry{}
		for _, t := range source.Transforms {
			if t.Destination != "" {
				f.transforms = append(f.transforms, t.Compile())
			}
		}
		s.feeds = append(s.feeds, f)
	}
	ps.rowless = false
	if r := s.round; r != nil && !slices.Contains(s.feeds, r.feed) {
		if r.read && (!r.position.Mirror || r.appending > 0) {
			s.built = false // its position is retired when the round has ended
			return
		}
		s.round = nil
	}
	c.retire()
}

// done returns the offset of the origin before which a feed has finished.
func (c *Core) done(f *feed) record.Offset {
	if f.Mirror {
		return max(f.Next, c.index.End())
	}
	return f.Next
}

func (c *Core) ask(f *feed, limit int) {
	source, done := &f.source, c.done(f)
	t := Tail{Done: done, From: done, Filters: source.Filters(), Limit: limit, Queue: source.Queue, Seen: f.Seen, Tally: f.Tally}
	if t.Seen != (Reached{}) { // copies that were read from the log again are newer than the row, and of the same term
		t.Seen.End = max(t.Seen.End, done)
	}
	if f.takesOver = false; f.Replace && done == 0 && f.Tally == (Tally{}) {
		c.askAsSuccessor(f, &t)
	}
	if source.StartSequence > 0 {
		t.From = max(done, record.Offset(source.StartSequence-1))
	} else if source.StartTime != nil && !f.Started && (!f.Mirror || c.index.End() == 0) {
		t.Time = *source.StartTime
	}
	if limit == 0 && f.trouble == nil && !f.heard.IsZero() {
		t.Wait = tailWait
	}
	c.sourcing.token++
	f.asked = c.sourcing.token
	_, waited := c.sourcing.held[source.Owner.Name]
	if limit > 0 {
		delete(c.sourcing.held, source.Owner.Name)
	}
	c.out.ReadOrigins = append(c.out.ReadOrigins, ReadOrigin{Token: f.asked, Source: *source, Origin: f.Origin, Tail: t, Waited: waited})
}

func (c *Core) onOriginRead(in OriginRead) {
	s := &c.sourcing
	i := slices.IndexFunc(s.feeds, func(f *feed) bool { return f.asked == in.Token })
	if i < 0 { // its source was removed
		return
	}
	f, r := s.feeds[i], s.round
	if f.asked = 0; r != nil && r.feed == f {
		s.round, r.noRollups, r.charge = nil, in.NoRollups, Charge{f.source.Owner, in.Charged}
	} else {
		r = nil
	}
	if in.Throttled > 0 { // the feed keeps its turn
		s.held[f.source.Owner.Name], f.served, f.slowed = c.now.Add(in.Throttled), 0, f.slowed || in.Throttled >= tailWait
	}
	err := in.Err
	switch {
	case err != nil:
		c.expectWhileRefused(f, in)
	case !c.ready() || s.of != c.settings.Stream: // it is read again, with the new settings
		return
	case in.Origin != f.Origin:
		err = c.changeOrigin(f, in.Origin)
	case in.Tailed.Diverged:
		c.onDiverged(f, in.Tailed.End)
	case in.Tailed.End < c.done(f):
		err = c.onShrunk(f, in.Tailed.End)
	default:
		c.onTailed(f, r, in.Tailed, in.Holes)
	}
	switch {
	case err == nil:
		f.trouble = nil
	case fault.CodeOf(err) == fault.ThrottlingQuotaExceeded:
		f.again.failed(c.now)
	default:
		f.trouble = err
		c.failFeed(f, err)
	}
}

// expectWhileRefused handles an origin that lacks a feed's queue, or needs one, and so keeps nothing for it. An error does not say
// where the origin ends, so all its records are expected from now on.
func (c *Core) expectWhileRefused(f *feed, in OriginRead) {
	code := fault.CodeOf(in.Err)
	lacksQueue := !in.Origin.IsZero() && in.Origin == f.Origin && (code == fault.UnknownQueue || code == fault.InvalidConfig)
	if lacksQueue && !f.Heard {
		f.Heard = true
		c.positions.touch(f.position)
	}
}

// failFeed backs off, and logs an error that has lasted.
func (c *Core) failFeed(f *feed, err error) {
	f.again.failed(c.now)
	if code := fault.CodeOf(err).String(); f.again.delay >= retryBackoff.Max && f.logged != code {
		f.logged = code
		c.out.CopyWarnings = append(c.out.CopyWarnings, fmt.Sprintf("stream %s is not copied: %v", f.source.Name, err))
	}
}

// changeOrigin handles an origin that is found for the first time, or that is another topic than before.
func (c *Core) changeOrigin(f *feed, origin record.TopicID) error {
	copied, replaced := f.Next, !f.Origin.IsZero()
	if end, found := c.endInFormerOrigin(f, origin); found && f.isUntried() {
		copied, replaced = end, true
	}
	if replaced && f.Mirror && max(c.view.End, c.pub.end, c.index.End()) > 0 {
		return fault.New(fault.PolicyViolation, "stream %s was deleted and created again, so its sequences are not those of this mirror",
			f.source.Name).WithHint("delete the mirror and create it again, or remove the setting to keep its messages")
	} else if replaced && copied > 0 {
		c.notify(f.position, "stream %s was deleted and created again. Any messages of the old one after sequence %d were not copied, and "+
			"the new one is copied from its start, or from the source's opt_start_seq or opt_start_time", f.source.Name, copied)
	} else if !replaced && f.Mirror && c.index.End() > neverWrittenBefore(c.rules()) {
		c.notify(f.position, "this mirror has come without its position, and takes stream %s for the one that it has copied up to sequence "+
			"%d. If that stream was created again since, create the mirror again too", f.source.Name, c.index.End())
	}
	isNew := replaced || fault.CodeOf(f.trouble) == fault.UnknownTopicOrPartition // so all its records are expected
	f.Unsearched = f.Origin.IsZero() && !f.Mirror && c.index.End() > neverWrittenBefore(c.rules())
	f.Origin, f.Next, f.Seen, f.Heard, f.Started, f.Inherited = origin, 0, Reached{}, isNew && f.source.StartTime == nil, false, false
	f.Tally, f.Loss, f.Earlier = Tally{}, 0, Reached{}
	c.retag(f.position)
	f.savedAt, f.pending, f.refusal, f.heard, f.again = c.positions.demandSave(f.position), 0, nil, time.Time{}, retry{}
	return nil
}

// onShrunk handles an origin that ends before the position, although its epochs show no loss: what was read last was not saved.
func (c *Core) onShrunk(f *feed, end record.Offset) error {
	if f.shrunkSince = earlier(f.shrunkSince, c.now); c.now.Sub(f.shrunkSince) < shrunkFor {
		return fault.New(fault.OffsetOutOfRange, "stream %s ends at sequence %d, but was copied up to %d", f.source.Name, end, c.done(f))
	}
	c.onDiverged(f, end)
	return nil
}

// onDiverged handles an origin that has lost its log from an offset on, and uses those offsets again.
func (c *Core) onDiverged(f *feed, end record.Offset) {
	switch {
	case f.Inherited:
		c.notify(f.position, "stream %s is shorter than the one of which this stream had copies, so it is copied from its start", f.source.Name)
		end, f.Inherited, f.Started = 0, false, false
	case !f.Mirror && f.Next > end:
		c.notify(f.position, "stream %s has lost its messages after sequence %d. Their copies stay, and its new messages with those "+
			"sequences are copied too", f.source.Name, end)
	case f.Mirror && max(c.view.End, c.pub.end, c.index.End()) > end:
		c.notify(f.position, "stream %s has lost its messages after sequence %d, which this mirror has; delete the mirror and create it "+
			"again, or remove the setting to keep its messages", f.source.Name, end)
		f.Stopped = true
	}
	if f.Next > end {
		f.Tally = f.Tally.afterLostEnd()
	}
	if f.Replace {
		c.cutReplaced(f, end)
	}
	c.retag(f.position)
	f.Next, f.Seen, f.pending, f.savedAt = min(f.Next, end), Reached{}, 0, c.positions.demandSave(f.position)
}

// expects reports whether it is a loss for a feed if its origin lacks records. A new one takes the origin as it finds it.
func (f *feed) expects() bool {
	return f.Heard || f.Inherited || f.takesOver || f.source.StartSequence > 0
}

// warn takes what a response has missed or changed, and reports whether the feed has a warning that it did not have.
func (c *Core) warn(f *feed, a *Tailed) (isNew bool) {
	if a.Missed > 0 && f.expects() {
		if isNew = !c.isRecent(f.MissedAt); isNew {
			f.Missed = 0
			c.out.CopyWarnings = append(c.out.CopyWarnings, fmt.Sprintf("stream %s has removed messages before they were copied", f.source.Name))
		}
		f.Missed, f.MissedAt = f.Missed+a.Missed, c.wall.UTC()
		c.positions.touch(f.position)
	}
	if c.dropUnsure(f, a) {
		isNew, f.UnsureAt = isNew || !c.isRecent(f.UnsureAt), c.wall.UTC()
		c.positions.touch(f.position)
	}
	return isNew
}

// dropUnsure takes the header from the rollups whose outcome the origin does not know. It reports whether one would have removed a
// record here.
func (c *Core) dropUnsure(f *feed, a *Tailed) (matters bool) {
	if len(a.Unsure) == 0 || len(a.Records) == 0 {
		return false
	}
	if c.rules().AllowRollup && c.index.End() < c.positions.copiedEnd { // the index lacks the last copies, so it is read again
		f.again.failed(c.now)
		a.Unread()
		return false
	}
	matters = c.rules().AllowRollup && c.holdsNamed(f, a)
	a.Records = slices.Clone(a.Records)
	DropRollups(a.Records, a.Unsure)
	return matters
}

// holdsNamed reports whether the stream may have a record that an unsure rollup names. The earlier records of the response have outlived
// the rollup in the origin, so they count only if a transform gives them its subject.
func (c *Core) holdsNamed(f *feed, a *Tailed) bool {
	holdsAny, blind, origins := c.index.Records() > 0, c.index.SubjectsErr() != nil, map[string][]byte{}
	for i := range a.Records {
		r := &a.Records[i]
		key, err := c.keyOfCopy(f, nats.AppendSubject(nil, a.Prefix, r.Key))
		if err != nil { // the round ends here
			return false
		}
		subject := c.subjectOf(&record.Record{Key: key})
		earlier, repeats := origins[subject]
		origins[subject] = r.Key
		if _, unsure := slices.BinarySearch(a.Unsure, r.Offset); !unsure || r.Offset < c.done(f) {
			continue
		}
		if blind || bytes.EqualFold(c.rollupOf(r), []byte("all")) {
			if holdsAny {
				return true
			}
			continue
		}
		held, _ := c.index.Subject(subject)
		if (held > 0 || repeats && !bytes.Equal(earlier, r.Key)) && c.settings.Limits.MaxPerSubject != 1 { // else the limit replaces it
			return true
		}
	}
	return false
}

// onTailed takes a response of the feed's origin. r is nil unless it is that of a round.
func (c *Core) onTailed(f *feed, r *copyRound, a Tailed, holes []Hole) {
	warned := c.warn(f, &a)
	warned = c.warnOfHoles(f, holes, a.Began) || warned
	if a.Seen.Term != f.Seen.Term && f.Seen.Term != 0 {
		f.Earlier = Reached{f.Seen.Term, c.done(f)}
	}
	if f.Replace && c.sourcing.built { // so the sources that it replaces are retired
		warned = c.takeOver(f, a) || warned
	}
	if warned || a.Seen.Term != f.Seen.Term { // nothing is copied past a warning, or from a term, that the next incarnation would not know
		f.savedAt = c.positions.demandSave(f.position)
		a.Unread()
	}
	if !f.Heard || f.Inherited || f.Seen != a.Seen || f.Tally != a.Tally {
		f.Heard, f.Inherited, f.Seen, f.Tally = true, false, a.Seen, a.Tally
		c.positions.touch(f.position)
	}
	f.heard, f.shrunkSince, f.pending = c.now, time.Time{}, a.Pending+int64(len(a.Records))
	if r == nil || len(a.Records) == 0 {
		if r != nil {
			c.settleCharge(r, 0)
		}
		if c.moveFeed(f, a.Next, false); f.pending == 0 {
			f.refusal, f.again, f.logged, f.slowed = nil, retry{}, "", false
		}
		return
	}
	c.moveFeed(f, a.Records[0].Offset, false)
	r.Tailed, r.read, c.sourcing.round = a, true, r
	if !f.Mirror {
		c.queueCopies(r)
	}
}

// moveFeed moves a feed's position ahead. A queue is told only of saved positions, so a floor beyond the position is somebody else's work.
func (c *Core) moveFeed(f *feed, next record.Offset, copied bool) {
	if next > f.Next && f.source.Queue != "" {
		f.savedAt = c.positions.demandSave(f.position)
	}
	c.moveTo(f.position, next, copied)
}

// endRound moves the position past the first records of a round. err says why the next one was not copied.
func (c *Core) endRound(r *copyRound, copied int, err error) {
	f, next := r.feed, r.Next
	if copied < len(r.Records) {
		next = r.Records[copied].Offset
	}
	c.moveFeed(f, next, copied > 0)
	c.settleCharge(r, copied)
	c.sourcing.round, f.pending = nil, r.Pending+int64(len(r.Records)-copied)
	f.slowed = f.slowed && f.pending > 0
	if copied > 0 {
		f.again, f.logged = retry{}, ""
	}
	if f.refusal = nil; err != nil {
		f.refusal = fault.New(fault.CodeOf(err), "message %d of stream %s is not stored, and holds up the later ones: %w", sequence(next),
			f.source.Name, err)
		c.failFeed(f, f.refusal)
	}
	c.wakeAt(c.now) // this Step may be past copySources
}

// settleCharge makes a round cost what it has written, or the records that it has passed if those are larger.
func (c *Core) settleCharge(r *copyRound, copied int) {
	if more := max(r.written, SizeOf(r.Records[:copied])) - r.charge.Bytes; more != 0 {
		c.out.Charges = append(c.out.Charges, Charge{r.charge.Owner, more})
	}
}

func (c *Core) describeSources() (all []SourceStatus) {
	for _, f := range c.sourcing.feeds {
		s := SourceStatus{Key: f.source.Key(), Next: c.done(f), Lag: f.pending, Silent: -1, Problem: c.problemOf(f)}
		if !f.heard.IsZero() {
			s.Silent = c.now.Sub(f.heard)
		}
		all = append(all, s)
	}
	return all
}

func (c *Core) problemOf(f *feed) string {
	var problems []string
	if err := cmp.Or(f.trouble, f.refusal); err != nil {
		problems = append(problems, err.Error())
	}
	if f.slowed {
		problems = append(problems, fmt.Sprintf("the copying of stream %s waits for the quota of user %q; raise it with `millstream quota set`",
			f.source.Name, cmp.Or(f.source.Owner.Name, access.Anonymous)))
	}
	if c.isRecent(f.NoticeAt) || f.Stopped {
		problems = append(problems, f.NoticeAt.Format(time.RFC3339)+": "+f.Notice)
	}
	if c.isRecent(f.MissedAt) {
		remedy := "raise its limits, and wait for a lag of 0 before a purge or a deletion"
		if f.source.Queue != "" {
			remedy += fmt.Sprintf("; let nothing else use, reset or replace consumer %s, and create it before the messages", f.source.Queue)
		}
		problems = append(problems, fmt.Sprintf("stream %s has removed up to %d messages before they were copied; %s", f.source.Name, f.Missed,
			remedy))
	}
	if c.isRecent(f.HoleAt) {
		problems = append(problems, f.describeHoles())
	}
	if c.isRecent(f.UnsureAt) {
		problems = append(problems, fmt.Sprintf("stream %s has no record of whether its older rollups, such as those from release 0.3.0, "+
			"were allowed, so their copies lack the header %s and have removed nothing here; purge any messages that they should replace",
			f.source.Name, nats.HeaderRollup))
	}
	return strings.Join(problems, ". ")
}
