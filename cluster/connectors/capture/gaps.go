package capture

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// Facts is the part of a table's catalog entry whose change may alter rows without appearing in the log. Each database has its
// own keys.
type Facts map[string]string

// Catalog holds the facts of the captured tables as of the log position At.
type Catalog struct {
	At          uint64
	Tables      map[Name]Facts
	Definitions map[Name]*Definition
	// Evidence may prove a later change of the facts harmless; Database.Compare gets it among the earlier facts. Its own changes mean
	// nothing. It is stored when its keys change, so an older value must stay true.
	Evidence map[Name]Facts
	// Incidental selects the facts that say nothing about columns, so that declarations need not follow them. It may be nil.
	Incidental func(key string) bool
}

// Gap is a change of a table's rows that its topic lacks. The zero value is no gap.
type Gap struct {
	Why     string  `json:"why,omitempty"`     // a clause, such as "a partition was attached"
	Removed bool    `json:"removed,omitempty"` // a snapshot needs a truncation, as after rows were deleted or got other keys
	Renames renames `json:"renames,omitempty"`
}

// Plus merges two gaps. It keeps all reasons, so that nobody dismisses the warning for one of them alone. foundDifferent gives way to any
// other reason, since a later comparison may clear it. A deleted topic absorbs the reasons that refilling it repairs too.
func (g Gap) Plus(other Gap) Gap {
	sum := Gap{Why: g.Why, Removed: g.Removed || other.Removed, Renames: g.Renames.plus(other.Renames)}
	isRefillEnough := g.Why == topicDeleted && !other.Removed && !other.hasRename() // see wanted
	switch {
	case other.Why == "", isRefillEnough, other.Why == foundDifferent && g.Why != "":
	case g.Why == "", g.Why == foundDifferent:
		sum.Why = other.Why
	default:
		for reason := range strings.SplitSeq(other.Why, andAlso) {
			sum.Why = withReason(sum.Why, reason)
		}
	}
	return sum
}

// andAlso separates the reasons of a Gap.
const andAlso = ", and "

// withReason bounds a Gap.Why, which is stored. The first rename and the deletion of a topic always fit, since snapshots depend on them.
func withReason(why, reason string) string {
	const longWhy = 1000
	isNeeded := reason == topicDeleted || strings.Contains(reason, renamed) && !strings.Contains(why, renamed)
	if len(why) > longWhy && !isNeeded && !strings.Contains(why, reason) {
		reason = "there were further changes"
	}
	if strings.Contains(why, reason) {
		return why
	}
	return why + andAlso + reason
}

// syncState records whether a topic is in sync with its table. It is stored as the Note of a source offset.
type syncState struct {
	Gap
	Facts   Facts  `json:"facts,omitempty"`
	Stale   bool   `json:"stale,omitempty"`   // the table was read again without a truncation, so the topic may have deleted rows
	Again   bool   `json:"again,omitempty"`   // the table is being read again: the topic has all keys, so all changes are written
	Request uint64 `json:"request,omitempty"` // the last connect.Snapshot that was carried out
	History string `json:"history,omitempty"` // see origin.HeaderHistory

	// Release 0.3.0 ignores the following fields.
	Key      []string  `json:"key,omitzero"`      // of the latest records; nil: unknown
	NewKey   bool      `json:"new_key,omitempty"` // earlier records have another key
	Rekeyed  bool      `json:"rekeyed,omitempty"` // NewKey was ever set
	Cascades []Cascade `json:"cascades,omitempty"`
	Unread   bool      `json:"unread,omitempty"`   // the table has had no snapshot
	Adopted  bool      `json:"adopted,omitempty"`  // it began without a snapshot; see Adopter
	Omitted  string    `json:"omitted,omitempty"`  // how the settings have kept changes from the topic, as a clause
	Topics   []string  `json:"topics,omitempty"`   // that the transforms have chosen
	Routing  string    `json:"routing,omitempty"`  // the source.routing of Topics
	Partial  []string  `json:"partial,omitempty"`  // see Definition
	Accepted []string  `json:"accepted,omitempty"` // those of Partial that were dismissed
	Marker   uint64    `json:"marker,omitempty"`   // the last that Omitted has taken; see loadTables
	columnState
	capturestate.Milestones
	Shaping    *shaping          `json:"shaping,omitempty"`    // nil: an earlier release has stored the state
	Unverified bool              `json:"unverified,omitempty"` // it awaits its comparison after an upgrade
	Former     map[string]string `json:"former,omitempty"`     // the IDs of former topics, by name; see dismissedID
	Spread     bool              `json:"spread,omitempty"`     // the warning spread was dismissed
	ViewAt     uint64            `json:"view_at,omitempty"`    // see PreparedLogger
	Evidence   Facts             `json:"evidence,omitempty"`   // see Catalog
	TopicIDs   map[string]string `json:"topic_ids,omitempty"`  // by name; see deleted_topics.go
	Hidden     hiddenState       `json:"hidden,omitzero"`
	Twin       *twin             `json:"twin,omitempty"`
	comparisonState

	version uint64
}

// syncStateWhere returns the source partition of a table's sync state. It looks like a table without a schema, which release 0.2.0
// skips.
func (n Name) syncStateWhere() string {
	return Name{Table: strings.TrimPrefix(n.where(), tablePrefix)}.where()
}

// readSyncState loads the sync state of the named table from its source offset.
func (ps progresses) readSyncState(name string, at connect.Position) bool {
	n, pass, ok := parseWhere(tablePrefix + name)
	if !ok || pass > 0 {
		return false
	}
	st := &ps.of(n).syncState
	st.version = at.At[0]
	return json.Unmarshal([]byte(at.Note), st) == nil
}

// save stores the sync state of a table, ahead of everything that is queued later.
func (s *source) save(ctx context.Context, n Name) error {
	st := &s.tables.of(n).syncState
	st.version++
	st.Shaping = s.shapingOf(n)
	s.changed, s.cascades = true, nil
	note, _ := json.Marshal(st) // no field can fail to marshal
	s.publishWarning(n)
	return s.queue.move(ctx, connect.Position{Where: n.syncStateWhere(), At: connect.Mark{st.version}, Note: string(note)})
}

func (s *source) addGap(ctx context.Context, n Name, g Gap) error {
	p := s.tables[n]
	if p == nil || !p.covers() {
		return nil
	}
	if hasEnded := p.endAcceptedTwin(g); !hasEnded && p.Plus(g) == p.Gap {
		return nil
	}
	s.task.Logger.Warn("table has changed without records", "topic", s.settings.Topic(n), "err", g.Why)
	p.Gap = p.Plus(g)
	return s.save(ctx, n)
}

// inspections bounds how often the catalog is read while it keeps changing. Facts that are older than their log position may
// cause a needless warning, but hide none.
const inspections = 4

func (c *Catalog) equal(other *Catalog) bool {
	return maps.EqualFunc(c.Tables, other.Tables, maps.Equal)
}

// inspect reads the catalog; compareCatalog compares the result once the log has caught up. A read may miss a transaction that commits
// during it and before its At, so a result counts only when the next read agrees.
func (s *source) inspect(ctx context.Context) error {
	if s.catalog != nil {
		return nil
	}
	for range inspections {
		was := s.catalog
		is, err := s.db.Inspect(ctx, Sorted(s.ids))
		if err != nil || was != nil && was.equal(is) {
			return err
		}
		s.catalog = is
	}
	return nil
}

// freeze opens a view and returns the facts of its tables, which are those that are the same before and after opening it.
func (s *source) freeze(ctx context.Context, names []Name) (View, *Catalog, error) {
	before, err := s.db.Inspect(ctx, names)
	if err != nil {
		return nil, nil, err
	}
	for n := 1; ; n++ {
		view, err := s.db.View(ctx, names)
		if err != nil {
			return nil, nil, err
		}
		after, err := s.db.Inspect(ctx, names)
		if err == nil && (n == inspections || before.equal(after)) {
			if before.Evidence = nil; before.equal(after) {
				before.Evidence = after.Evidence // no log refutes what was true only before the view
			}
			return view, before, nil
		}
		if view.Close(); err != nil {
			return nil, nil, err
		}
		before = after
	}
}

func (s *source) compareCatalog(ctx context.Context) error {
	catalog := s.catalog
	s.catalog, s.changed = nil, true
	s.noteTwins(slices.DeleteFunc(Sorted(s.tables), func(n Name) bool { return !s.tables[n].Unread || s.tables[n].Facts != nil }), catalog)
	for _, n := range Sorted(s.tables) {
		p, facts := s.tables[n], catalog.Tables[n]
		p.shape, p.unlogged = catalog.shapeOf(n), s.unloggedColumns(n, catalog)
		if d := catalog.Definitions[n]; p.done && facts != nil && d != nil {
			if err := s.compareDefinition(ctx, n, d); err != nil {
				return err
			}
		}
		if !p.done {
			continue
		}
		if facts == nil && p.Facts != nil {
			p.Gap = p.Plus(Gap{Why: "it was dropped or renamed, or is no longer captured", Removed: true})
		} else if err := s.compareFacts(ctx, n, facts); err != nil {
			return err
		}
		hiddenChanged := facts != nil && s.compareHidden(n, p, catalog.Definitions[n])
		same := maps.Equal(p.Facts, facts) && maps.EqualFunc(p.Evidence, catalog.Evidence[n], func(_, _ string) bool { return true })
		if p.Facts, p.Evidence = facts, catalog.Evidence[n]; same && !hiddenChanged {
			continue
		}
		if err := s.save(ctx, n); err != nil {
			return err
		}
	}
	s.warnOfUnmatchedPatterns()
	return nil
}

// wanted reports whether a table that was read must be read again.
func (s *source) wanted(n Name, p *progress) bool {
	repairsGap := p.Why != "" && s.settings.Config["snapshot.mode"] == "when_needed" && p.futile < maxFutileSnapshots
	if p.Why == topicDeleted {
		repairsGap = s.refillsTopic(n, p)
	}
	isAutomatic := !s.waitsForUser(p) && (repairsGap || p.NewKey && s.followsKey(n, p))
	return (s.isRequested(n, p) || isAutomatic) && s.exposure(n, p) == ""
}

// isRequested reports whether a user's request for a snapshot is still to be carried out.
func (s *source) isRequested(n Name, p *progress) bool {
	r, asked := s.task.Snapshots[n.String()]
	return asked && r.ID != p.Request && !r.Dismiss
}

// dismiss carries out the requests that only clear a warning, and publishes the remaining warnings.
func (s *source) dismiss(ctx context.Context) error {
	for _, n := range Sorted(s.tables) {
		p := s.tables[n]
		if r := s.task.Snapshots[n.String()]; r.Dismiss && r.ID != p.Request {
			if p.Request = r.ID; !s.dismissExposure(n, p) {
				s.dismissGap(p)
			}
			if err := s.save(ctx, n); err != nil {
				return err
			}
		}
		s.publishWarning(n)
	}
	for table, r := range s.task.Snapshots {
		named := func(n Name) bool { return n.String() == table }
		if !r.Dismiss && !slices.ContainsFunc(Sorted(s.ids), named) && !slices.ContainsFunc(Sorted(s.tables), named) {
			s.warnings.Set(table, fmt.Sprintf("a snapshot of %q was asked for, which is no captured table: check its spelling; %s --dismiss "+
				"clears this", table, s.command(table)))
		}
	}
	return nil
}

func (s *source) dismissGap(p *progress) {
	p.acceptDifferences()
	if isOfOtherCause := p.Why+p.Omitted != "" && !strings.Contains(p.Why, topicDeleted); !isOfOtherCause {
		s.acceptTopics(p) // otherwise a deletion that has not been reported yet still will be
	}
	p.Gap, p.Stale, p.Accepted = Gap{}, false, p.Partial
	p.dismissFormer()
	p.NewKey, p.Unread, p.Omitted, p.ReadMs = false, false, "", s.task.Now().UnixMilli()
}

// truncates reports whether a truncation becomes a record.
func (s *source) truncates() bool {
	return !s.settings.Bool("unwrap") && !slices.Contains(s.settings.skipped, change.OpTruncate) && !s.settings.unwrapsByTransform()
}

func (s *source) command(table string) string {
	return capturestate.SnapshotCommand(s.task.Connector, table)
}

func (s *source) publishWarning(n Name) {
	p := s.tables[n]
	ofHidden := cmp.Or(s.exposure(n, p), s.twinWarning(n, p))
	s.warnings.Set(n.String(), cmp.Or(ofHidden, s.gapWarning(n, p), s.adoptionWarning(n, p), s.doubtWarning(n, p)))
}

func (s *source) gapWarning(n Name, p *progress) string {
	command := s.command(n.String())
	why, remedy := p.Why, "run "+command
	_, there := s.ids[n]
	switch {
	case why == "" && !p.Stale:
		return ""
	case !there:
		remedy = "drop its copies, and run " + command + " --dismiss"
	case p.NewKey && !s.truncates():
		remedy = "empty the topic and its copies, give those the new key, and then " + remedy
	case (p.Removed || p.Stale) && !s.truncates():
		remedy = "empty its copies, and then " + remedy
	case (p.Removed || p.Stale) && s.truncationRisk(n) != "":
		remedy += " --truncate to empty and refill its views and copies, which " + s.truncationRisk(n)
	case p.Removed || p.Stale:
		remedy += " to empty and refill its views and copies"
	}
	if there && p.hasRename() { // a snapshot would publish every row of a column that was hidden
		remedy = "first give the new name to any mask, exclusion or transform that hides the column, here and in sinks; then " + remedy
	}
	if why == "" {
		why = "it was read again, and rows that were gone by then are still in the topic"
	}
	aside := "--dismiss only clears this warning"
	if s.exposure(n, p) != "" || s.twinWarning(n, p) != "" { // readers get this text, and dismissExposure would come first
		aside = "first resolve the warning about hidden columns in the connector's status"
	}
	return fmt.Sprintf("table %q differs from topic %s: %s; %s (%s)", n, s.settings.Topic(n), why, remedy, aside)
}

// Gap records a change of a table by the current transaction that has no rows in the log.
func (l *Log) Gap(ctx context.Context, n Name, g Gap) error {
	if l.at.At[0] < l.s.at.At[0] {
		return nil
	}
	return l.s.addGap(ctx, n, g)
}

// Note adds a fact that only the log reveals, unless the table has a fact with that key. Database.Compare receives it.
func (l *Log) Note(ctx context.Context, n Name, key string) error {
	p := l.s.tables[n]
	if p == nil || p.Facts == nil || l.at.At[0] < l.s.at.At[0] {
		return nil
	}
	if err := l.compareEarlierCatalog(ctx); err != nil {
		return err
	}
	if _, known := p.Facts[key]; known || p.Facts == nil {
		return nil
	}
	p.Facts = maps.Clone(p.Facts)
	p.Facts[key] = ""
	return l.s.save(ctx, n)
}

// Tables yields the tables whose rows are in topics, with their facts, which are read-only.
func (l *Log) Tables(yield func(Name, Facts) bool) {
	for n, p := range l.s.tables {
		if p.covers() && !yield(n, p.Facts) {
			return
		}
	}
}

// Look schedules a read of the catalog after the current transaction, unless the catalog was read well after that transaction's
// time.
func (l *Log) Look(committed time.Time) {
	l.hasNewTable = l.hasNewTable || l.looked.Sub(committed) < time.Minute
}
