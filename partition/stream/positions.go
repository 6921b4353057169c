package stream

// A position says how far a stream has copied an origin. Positions are rows, and a row cannot be saved atomically with an append. So
// each copy also names its offset in the origin, in nats.HeaderStreamSource, and the rows say up to which offset of the stream's own log
// they account for the copies. A new incarnation reads the rest from the log:
//
//	rows   through 7; origin A: next 40
//	log    7: from A at 40    8: published    9: from A at 43        →   origin A: next 44
//
// That rest must still be in the log, whatever the stream has removed:
//   - The stream moves the log start only up to saved rows, and the log's own retention by age is off (config.Topic.LogRetentionMs).
//   - In a compacted topic nothing is appended after a copy until its position is saved, so no newer record of its key replaces it.
//   - An erasure waits for a save.
//
// Writes and deletions through other gateways, and retention.bytes, can still remove it. The sources then report that they may repeat
// records.
//
// Any writer can write that header, so it ends with a proof that only the stream can make.
//
// A mirror's copies have no header: its log ends where it is in the origin. Its row only names the origin, and spares it the records
// that its filters exclude.

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// keySource begins the key of a position, whose id follows. Alone it is the key of the coverage. A value is
// positionVersion, then JSON.
const keySource = 's'

const positionVersion = 1

// noticeFor is how long a source reports a loss.
const noticeFor = 24 * time.Hour

// position is the row of one source.
type position struct {
	Origin  record.TopicID `json:"origin"`            // zero until the origin is found
	Tag     string         `json:"tag"`               // in the header of the copies from that origin
	Secret  string         `json:"secret"`            // of their proofs
	Topic   record.TopicID `json:"topic"`             // that made the secret; a restored copy of a stream has another
	Next    record.Offset  `json:"next"`              // all records before it are copied, or not to be copied
	Seen    Reached        `json:"seen"`              // of the origin's log
	Tally   Tally          `json:"tally,omitzero"`    // of the origin's removals
	Stopped bool           `json:"stopped,omitempty"` // for good: Notice says why
	Heard   bool           `json:"heard,omitempty"`   // records that the origin removes from now on are missed
	Started bool           `json:"started,omitempty"` // it has a record from the start time on
	Mirror  bool           `json:"mirror,omitempty"`

	Rowless    bool `json:"rowless,omitempty"`    // the stream had this source, and records, but no rows
	Unsearched bool `json:"unsearched,omitempty"` // see inherit.go
	Inherited  bool `json:"inherited,omitempty"`  // Next is from that search, and the origin has not responded since

	// See takeover.go.
	Stream    string    `json:"stream,omitempty"`    // the name of its origin
	Queue     string    `json:"queue,omitempty"`     // of its source
	Filters   []string  `json:"filters,omitempty"`   // of its source; none if they are unknown
	Added     time.Time `json:"added,omitzero"`      // when its source was last added
	Replace   bool      `json:"replace,omitempty"`   // it has read nothing since then, and may replace a removed source
	Succeeded bool      `json:"succeeded,omitempty"` // it is retired, and another source has taken over some of its subjects

	// See holes.go.
	Loss     uint64        `json:"loss,omitempty"`   // the number of the last one that it has looked at
	Earlier  Reached       `json:"earlier,omitzero"` // its position at the end of a term before Seen
	HoleFrom record.Offset `json:"hole_from,omitempty"`
	HoleTo   record.Offset `json:"hole_to,omitempty"`
	HoleAt   time.Time     `json:"hole_at,omitzero"`

	Retired time.Time `json:"retired,omitzero"` // when the source was removed; it continues here if it is added again
	// MirrorEnd is the end of the stream when its mirror was retired. Next may be behind that after a crash.
	MirrorEnd record.Offset `json:"mirror_end,omitempty"`

	// Shown for noticeFor.
	Missed   int64     `json:"missed,omitempty"`
	MissedAt time.Time `json:"missed_at,omitzero"`
	UnsureAt time.Time `json:"unsure_at,omitzero"` // see dropUnsure
	Notice   string    `json:"notice,omitempty"`
	NoticeAt time.Time `json:"notice_at,omitzero"`

	id      string
	changed bool
	inDoubt bool          // the log has lost records that may be later copies
	ahead   record.Offset // Next as it was loaded, if the log has lost its end
}

// coverage is the row that says what the positions know of the stream's own log.
type coverage struct {
	Through record.Offset `json:"through"`
	Reached Reached       `json:"reached"`
}

// positions are those of all sources, including removed ones.
type positions struct {
	byID  map[string]*position
	byTag map[string]*position

	through   record.Offset // the positions account for all copies before it
	gathered  record.Offset // through, as of the newest save
	reached   Reached       // as loaded
	copiedEnd record.Offset // after the newest committed copy of this incarnation
	changed   []*position

	// Appends wait for a save while needed is above saved. Each counts the changes that demand one.
	needed, saving, saved uint64
	exposed               uint64 // needed, as of the newest copy in a compacted topic
	recovered             bool
	rowless               bool // none were loaded, although the log has records; until the feeds are built
}

func positionID(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:16])
}

// restore takes the stream's rows.
func (ps *positions) restore(rows []state.StateRow) error {
	for _, row := range rows {
		if id, ok := strings.CutPrefix(string(row.Key), string(keySource)); ok {
			if err := ps.restoreRow(id, row.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (ps *positions) restoreRow(id string, value []byte) error {
	p, covered := &position{id: id}, new(coverage)
	into := any(p)
	if id == "" {
		into = covered
	}
	if len(value) == 0 || value[0] != positionVersion {
		return fault.New(fault.UnsupportedVersion, "this build does not know the format of a source's position").
			WithHint("run the newer build that wrote it")
	}
	if err := json.Unmarshal(value[1:], into); err != nil {
		return fault.New(fault.CorruptRecord, "the position of a source cannot be read: %w", err)
	}
	if id == "" {
		ps.through, ps.gathered, ps.reached = covered.Through, covered.Through, covered.Reached
	} else {
		ps.byID[id], ps.byTag[p.Tag] = p, p
	}
	return nil
}

func (ps *positions) touch(p *position) {
	if !p.changed {
		p.changed, ps.changed = true, append(ps.changed, p)
	}
}

// demandSave returns the value of saved at which the changes so far are durable.
func (ps *positions) demandSave(p *position) uint64 {
	ps.touch(p)
	ps.needed++
	return ps.needed
}

// folds reports whether the log may have copies that the rows do not account for.
func (ps *positions) folds() bool {
	for _, p := range ps.byID {
		if p.folds() {
			return true
		}
	}
	return false
}

func (p *position) folds() bool { return !p.Mirror && p.Retired.IsZero() && !p.Origin.IsZero() }

// tagBytes is the length of a tag, and of a proof.
const tagBytes = 12

// retag keeps all earlier copies from moving a position. Secrets also differ between streams, so a record that a client has copied from
// another stream does not count.
func (c *Core) retag(p *position) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %s %s %d", c.secret, p.id, p.Secret, c.name, c.wall.UnixNano()))
	delete(c.positions.byTag, p.Tag)
	p.Tag, p.Secret, p.Topic = hex.EncodeToString(sum[:tagBytes/2]), hex.EncodeToString(sum[16:]), c.topic
	c.positions.byTag[p.Tag] = p
}

// proof follows the tag in the header of the copy of a sequence. The hash is truncated, so it cannot be extended.
func (p *position) proof(sequence uint64) string {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append(make([]byte, 0, 64), p.Secret...), sequence))
	return hex.EncodeToString(sum[:tagBytes/2])
}

// moveTo moves a position ahead. copied says that it passes a record that is in the log now.
func (c *Core) moveTo(p *position, next record.Offset, copied bool) {
	if next <= p.Next {
		return
	}
	ps := &c.positions
	p.Next, p.Started = next, p.Started || copied
	if ps.touch(p); copied && c.settings.Compacted && !p.Mirror {
		ps.exposed = ps.demandSave(p)
	}
}

// foldCopy takes a record of the stream's own log.
func (c *Core) foldCopy(r *record.Record) {
	ps := &c.positions
	if len(ps.byTag) == 0 || r.Offset < ps.through {
		return
	}
	from, ok := nats.ParseStreamSource(header(r, nats.HeaderStreamSource))
	if !ok || len(from.Tag) != 2*tagBytes {
		return
	}
	if p := ps.byTag[from.Tag[:tagBytes]]; p != nil && from.Tag[tagBytes:] == p.proof(from.Sequence) {
		p.inDoubt = false
		c.moveTo(p, record.Offset(min(from.Sequence, 1<<62)), true)
	}
}

// foldMaySkipBlock reports whether the index may take its next block from its cache, which has no headers.
func (c *Core) foldMaySkipBlock() bool {
	return c.index.LoadEnd() <= c.positions.through || !c.positions.folds()
}

// foldBatch looks for records that are missing before or in a batch. end is that of the batches before it.
func (c *Core) foldBatch(end record.Offset, b record.Batch) {
	thinned := !b.Control() && !b.Transactional() && record.Offset(b.Count()) <= b.LastOffset()-b.BaseOffset()
	if through := c.positions.through; b.BaseOffset() > max(end, through) || thinned && b.LastOffset() >= through {
		c.doubtPositions()
	}
}

func (c *Core) doubtPositions() {
	if !c.positions.recovered {
		for _, p := range c.positions.byID {
			p.inDoubt = p.folds()
		}
	}
}

// checkPositions compares the loaded positions with the log. If that has lost its end, they may be ahead of it, and are read from all of
// the log again.
func (c *Core) checkPositions() {
	ps := &c.positions
	end := c.view.End
	if ps.reached.Term < c.view.Term {
		end = c.view.TermStart
	}
	if ps.reached.End <= end {
		if c.view.LogStart > ps.through {
			c.doubtPositions()
		}
		return
	}
	ps.through = c.view.LogStart
	for _, id := range slices.Sorted(maps.Keys(ps.byID)) {
		p := ps.byID[id]
		p.Loss, p.Earlier = 0, Reached{} // it may pass a hole whose records it had
		if p.ahead, p.Next = p.Next, 0; !p.Mirror {
			c.notify(p, "this stream has lost its messages after sequence %d, and copies again what follows the last copy that it has", end)
		}
		ps.touch(p)
	}
}

// recoverPositions ends the reading of the copies that earlier incarnations have made.
func (c *Core) recoverPositions() {
	ps := &c.positions
	if ps.recovered {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(ps.byID)) {
		switch p := ps.byID[id]; {
		case p.ahead > 0 && p.Next == 0 && !p.Mirror && c.index.First() > 0: // its copies were removed
			p.Next = p.ahead
			c.notify(p, "this stream has lost the end of its log, and with it any copies of messages up to sequence %d of the origin", p.Next)
		case p.inDoubt:
			c.notify(p, "messages from sequence %d of the origin on may be copied twice: this stream's newest records were deleted "+
				"before their position was saved", sequence(p.Next))
		}
		if p := ps.byID[id]; p.Tag != "" && p.Topic != c.topic {
			c.retag(p)
			ps.demandSave(p)
		}
	}
	ps.recovered = true
}

// notify gives a source a message that outlasts its cause.
func (c *Core) notify(p *position, format string, args ...any) {
	p.Notice, p.NoticeAt = fmt.Sprintf(format, args...), c.wall.UTC()
	c.positions.touch(p)
	c.out.CopyWarnings = append(c.out.CopyWarnings, p.Notice)
}

func (c *Core) isRecent(t time.Time) bool { return !t.IsZero() && c.wall.Sub(t) < noticeFor }

// retire marks the positions that no source has any more, and deletes the oldest of too many.
func (c *Core) retire() {
	ps := &c.positions
	var retired []*position
	for _, id := range slices.Sorted(maps.Keys(ps.byID)) {
		p := ps.byID[id]
		if slices.ContainsFunc(c.sourcing.feeds, func(f *feed) bool { return f.position == p }) {
			continue
		}
		if retired = append(retired, p); p.Retired.IsZero() {
			if p.Retired = c.wall.UTC(); p.Mirror {
				p.MirrorEnd = c.index.End()
			}
			ps.touch(p)
		}
	}
	slices.SortStableFunc(retired, func(a, b *position) int { return b.Retired.Compare(a.Retired) })
	for _, p := range retired[min(len(retired), config.MaxSources):] {
		delete(ps.byID, p.id)
		delete(ps.byTag, p.Tag)
		ps.touch(p)
	}
}

// positionsDue returns when the positions must be saved; zero if they are.
func (c *Core) positionsDue() time.Time {
	ps := &c.positions
	if c.serving && ps.recovered {
		ps.through = max(ps.through, c.index.End())
	}
	switch {
	case ps.needed > ps.saving:
		return c.now
	case len(ps.changed) > 0:
		return c.now.Add(queuesGather)
	case ps.through > ps.gathered && ps.folds():
		return c.now.Add(indexGathers)
	}
	return time.Time{}
}

// gatherPositions adds the positions to the save that begins.
func (c *Core) gatherPositions() {
	ps := &c.positions
	if ps.saving = ps.needed; len(ps.changed) == 0 && (ps.through == ps.gathered || !ps.folds()) {
		return
	}
	for _, p := range ps.changed {
		key := string(keySource) + p.id
		if c.saver.rows[key], p.changed = nil, false; ps.byID[p.id] != nil {
			c.saver.rows[key] = positionRow(ps.byID[p.id])
		}
	}
	c.saver.rows[string(keySource)] = positionRow(coverage{ps.through, Reached{c.view.Term, max(ps.through, ps.copiedEnd)}})
	ps.gathered, ps.changed = ps.through, nil
}

func positionRow(value any) []byte {
	text, _ := json.Marshal(value) // cannot fail: its times are the clock's
	return append([]byte{positionVersion}, text...)
}

// shieldsCopies reports whether a publishing must wait, so that compaction cannot remove a copy whose position is not saved.
func (c *Core) shieldsCopies(d *draft, p *publishing) bool {
	if !c.settings.Compacted || !c.rules().HasSources() {
		return false
	}
	inFlight := d.copies || slices.ContainsFunc(c.pub.flights, func(f *flight) bool { return f.copies })
	return !c.serving || c.positions.exposed > c.positions.saved || inFlight && p.copies == nil
}
