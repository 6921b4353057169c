package task

// A task counts the records that it drops, and commits the count in the metadata of its first input:
//
//	stream-time=1700000000000@ dropped=20,1700000005000,late,orders%2F0%4017
//
// A snapshot has the drops of exactly the records before its positions, and an attempt starts from the committed count. So a record
// that is processed again is counted once, wherever the task runs next. Earlier builds ignore the field, and drop it.

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// DropsFor is how long a count of dropped records lasts after the last of them.
const DropsFor = time.Hour

// The reasons for a drop that do not come from an operator.
const (
	WhyDeleted   = "input deleted before it was read"
	whyLost      = "input lost after it was read"
	whyExpired   = "changelog deleted by retention"
	whyMisplaced = "table key in the wrong partition"
	whyMoved     = "key moved by added partitions"

	whyOffsetChanged = "offset reset, deleted or expired"
	whyMayHaveMoved  = "unknown partitioner" // reported as whyMoved
	whyReordered     = "reordered"           // likewise
)

const (
	dropsNote = " dropped="
	// maxDropTextBytes bounds a stored reason or place. Escaped, they leave most of the 4096 bytes that Apache Kafka allows by default.
	maxDropTextBytes = 300
)

// Drops counts the records that were dropped since the last period of DropsFor without any, and describes the last one.
type Drops struct {
	Records int64
	AtMs    int64  // in milliseconds since 1970
	Reason  string // one of few constants
	Place   string
	// Cause is the text of an error, or "". It may quote the record, so it is never stored: reading a group's offsets needs no right to
	// read its topics.
	Cause string
}

// AsOf returns the zero value if the last record is at least DropsFor older than now.
func (d Drops) AsOf(now time.Time) Drops {
	if now.UnixMilli()-d.AtMs >= DropsFor.Milliseconds() {
		return Drops{}
	}
	return d
}

// Plus adds the counts that have not ended at now, and keeps the description of the later record.
func (d Drops) Plus(now time.Time, other Drops) Drops {
	d, other = d.AsOf(now), other.AsOf(now)
	records := d.Records + other.Records
	if other.Records > 0 && other.AtMs >= d.AtMs {
		d = other
	}
	d.Records = records
	return d
}

// Detail returns the place and the cause.
func (d Drops) Detail() string {
	if d.Cause == "" {
		return d.Place
	}
	return d.Place + ": " + d.Cause
}

// Note returns the field for commit metadata, with a leading space and no other; "" for the zero value.
func (d Drops) Note() string {
	if d.Records == 0 {
		return ""
	}
	escape := func(text string) string { return url.QueryEscape(text[:min(len(text), maxDropTextBytes)]) }
	return fmt.Sprintf("%s%d,%d,%s,%s", dropsNote, d.Records, d.AtMs, escape(d.Reason), escape(d.Place))
}

// ReadDrops returns what Drops.Note has written into commit metadata, or the zero value if there is no readable field.
func ReadDrops(note string) Drops {
	_, rest, _ := strings.Cut(note, dropsNote)
	rest, _, _ = strings.Cut(rest, " ")
	fields := strings.Split(rest, ",")
	if len(fields) < 4 {
		return Drops{}
	}
	records, errRecords := strconv.ParseInt(fields[0], 10, 64)
	atMs, errAt := strconv.ParseInt(fields[1], 10, 64)
	reason, errReason := url.QueryUnescape(fields[2])
	place, errPlace := url.QueryUnescape(fields[3])
	if records <= 0 || errRecords != nil || errAt != nil || errReason != nil || errPlace != nil {
		return Drops{}
	}
	return Drops{Records: records, AtMs: atMs, Reason: strings.ToValidUTF8(reason, ""), Place: place}
}

// DropObserver receives the count of dropped records. Calls come from within a Step and must not block.
type DropObserver interface {
	// Dropped reports the count of all the task's attempts: when the committed offsets are known, and when it has grown.
	Dropped(id ID, total Drops)
}

// dropCounter gathers drops between snapshots, since describing each would cost more than processing it.
type dropCounter struct {
	total  Drops // without fresh
	fresh  int64
	before int64 // fresh when the current record began
	last   dropSite
}

// dropSite is what a drop is described from. cause may be nil.
type dropSite struct {
	node  *plan.Node
	why   string
	cause *plan.RecordError
}

// drop counts a record that n has dropped. cause may be nil.
func (c *Core) drop(n *plan.Node, why string, cause *plan.RecordError) {
	if plan.SkipsByDesign(why) {
		return
	}
	site, s := dropSite{n, why, cause}, c.commits.waiting
	// A topic may reject an output after its snapshot. If the snapshot's offsets were sent early, the next one has the count.
	if belongsToSnapshot := s != nil && s.ending == nil && c.out.round <= s.round; belongsToSnapshot {
		one := c.describeDrops(1, site)
		s.drops = s.drops.Plus(c.wall(), one)
		c.addDrops(one)
		return
	}
	c.drops.fresh++
	c.drops.last = site
}

// reportRefused tells the observer of a decision, and counts the record if that drops it.
func (c *Core) reportRefused(e *plan.RecordError, d plan.Decision) {
	c.cfg.Observer.Refused(e, d)
	if why := e.Passed(d); why != "" {
		c.drop(e.Node, why, e)
	}
}

// reportReset tells the observer that the position of an input jumps, and counts the offsets in between.
func (c *Core) reportReset(topic string, from, to record.Offset) {
	c.cfg.Observer.Reset(c.cfg.ID, topic, from, to)
	d, partition := Drops{AtMs: c.wall().UnixMilli()}, c.cfg.ID.Partition
	if to > from {
		d.Records, d.Reason = int64(to-from), WhyDeleted
		d.Place = fmt.Sprintf("offsets %d to %d of %s/%d", from, to-1, topic, partition)
	} else {
		d.Records, d.Reason = int64(from-to), whyLost
		d.Place = fmt.Sprintf("the task went back from offset %d to %d of %s/%d, and kept its state", from, to, topic, partition)
	}
	c.addDrops(d)
}

func (c *Core) describeDrops(records int64, last dropSite) Drops {
	d := Drops{Records: records, AtMs: c.wall().UnixMilli(), Reason: last.why}
	switch e := last.cause; {
	case e != nil:
		d.Place, d.Cause = fmt.Sprintf("%s/%d@%d", e.Topic, e.Partition, e.Offset), fmt.Sprint(e.Err)
	case last.why == whyMisplaced:
		d.Place = fmt.Sprintf("the producer of topic %s has another partitioner than the join: repartition the table", last.node.Topic)
	case last.why == whyMoved:
		d.Place = fmt.Sprintf("two tasks have state of the same key, since topic %s has records from before it grew: add Repartition after "+
			"its source, or read a copy of it, and reset the application", last.node.Topic)
	case last.why == whyMayHaveMoved:
		d.Reason = whyMoved
		d.Place = fmt.Sprintf("keys may have moved, since topic %s has records of an unknown partitioner from before it grew: unless that keeps "+
			"keys in place, add Repartition after its source, or read a copy of it, and reset the application", last.node.Topic)
	case last.why == whyReordered:
		d.Reason = whyMoved
		d.Place = fmt.Sprintf("records of topic %s may have been passed on out of order, since their producer changed to more partitions "+
			"at an unknown point: if order matters, write each key's latest record again", last.node.Topic)
	default:
		d.Place = fmt.Sprintf("task %d_%d at %s", c.cfg.ID.Sub, c.cfg.ID.Partition, last.node.Place())
	}
	return d
}

func (c *Core) addDrops(more Drops) {
	c.drops.total = c.drops.total.Plus(c.wall(), more)
	if o := c.cfg.common.Drops; o != nil {
		o.Dropped(c.cfg.ID, c.drops.total)
	}
}

// resumeDrops starts from the committed count. Any input may have it, if the topology or its partitions have changed.
func (c *Core) resumeDrops(committed []Position) {
	var sum Drops
	for _, p := range committed {
		sum = sum.Plus(c.wall(), ReadDrops(p.Note))
	}
	c.addDrops(sum)
}

// keepDrops records the count in a snapshot.
func (c *Core) keepDrops(s *snapshot) {
	if d := &c.drops; d.fresh > 0 {
		c.addDrops(c.describeDrops(d.fresh, d.last))
		d.fresh, d.before, d.last = 0, 0, dropSite{}
	}
	s.drops = c.drops.total.AsOf(c.wall())
}
