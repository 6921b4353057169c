package capture

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// Facts is what a catalog says about a table, as far as a change of it may alter rows without the log. Each database has its own keys.
type Facts map[string]string

// Catalog is the facts of the captured tables, as they are when the log has come to At.
type Catalog struct {
	At     uint64
	Tables map[Name]Facts
}

// Gap is something that has changed the rows of a table, and that its topic does not have. The zero value is none.
type Gap struct {
	Why     string `json:"why,omitempty"`     // a clause, such as "a partition was attached"
	Removed bool   `json:"removed,omitempty"` // rows may be gone, which a snapshot alone does not tell
}

// Plus keeps the reason that needs more to be done, and else the first.
func (g Gap) Plus(other Gap) Gap {
	if g.Why == "" || other.Removed && !g.Removed {
		return other
	}
	return g
}

// standing is how a topic stands to its table. It is the Note of a position.
type standing struct {
	Gap
	Facts   Facts  `json:"facts,omitempty"`
	Stale   bool   `json:"stale,omitempty"`   // it was read again without a truncation, so the topic may have rows that are gone
	Again   bool   `json:"again,omitempty"`   // it is being read again: the topic has all keys, so all changes are written
	Request uint64 `json:"request,omitempty"` // the last connect.Snapshot that was followed

	version uint64
}

// standingWhere names a table without a schema, which release 0.2.0 passes over.
func (n Name) standingWhere() string {
	return Name{Table: strings.TrimPrefix(n.where(), tablePrefix)}.where()
}

// readStanding takes the position of a standingWhere, whose table has this name.
func (ps progresses) readStanding(name string, at connect.Position) bool {
	n, pass, ok := parseWhere(tablePrefix + name)
	if !ok || pass > 0 {
		return false
	}
	st := &ps.of(n).standing
	st.version = at.At[0]
	return json.Unmarshal([]byte(at.Note), st) == nil
}

// save stores the standing of a table, ahead of all that is put into the queue later.
func (s *source) save(ctx context.Context, n Name) error {
	st := &s.tables.of(n).standing
	st.version++
	note, _ := json.Marshal(st) // it has no type that could fail
	s.publishWarning(n)
	return s.queue.move(ctx, connect.Position{Where: n.standingWhere(), At: connect.Mark{st.version}, Note: string(note)})
}

func (s *source) addGap(ctx context.Context, n Name, g Gap) error {
	p := s.tables[n]
	if p == nil || !p.covers() || p.Plus(g) == p.Gap {
		return nil
	}
	s.task.Logger.Warn("table has changed without records", "topic", s.settings.Topic(n), "err", g.Why)
	p.Gap = p.Plus(g)
	return s.save(ctx, n)
}

// inspections is how often the catalog is read while it keeps changing. Facts that are older than their place in the log may give a
// needless warning, and hide none.
const inspections = 4

func (c *Catalog) equal(other *Catalog) bool {
	return maps.EqualFunc(c.Tables, other.Tables, maps.Equal)
}

// inspect asks the catalog. judge compares that once the log has come as far. A reading may lack a transaction that commits during
// it, before its At, so it counts when the next one agrees.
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

// freeze takes a view, and the facts that its tables have in it: those that are the same before and after.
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
			return view, before, nil
		}
		if view.Close(); err != nil {
			return nil, nil, err
		}
		before = after
	}
}

func (s *source) judge(ctx context.Context) error {
	catalog := s.catalog
	s.catalog = nil
	for _, n := range Sorted(s.tables) {
		p, facts := s.tables[n], catalog.Tables[n]
		if !p.done || maps.Equal(p.Facts, facts) {
			continue
		}
		var g Gap
		if facts == nil {
			g = Gap{Why: "it was dropped or renamed, or is no longer captured", Removed: true}
		} else if p.Facts != nil {
			var err error
			if g, err = s.db.Compare(ctx, n, p.Facts, facts); err != nil {
				return fmt.Errorf("look at what has changed in %q: %w", n, err)
			}
		}
		p.Facts, p.Gap = facts, p.Plus(g)
		if err := s.save(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// wanted reports whether a table that is read is to be read again.
func (s *source) wanted(n Name, p *progress) bool {
	r, asked := s.task.Snapshots[n.String()]
	return asked && r.ID != p.Request && !r.Dismiss || p.Why != "" && s.settings.Config["snapshot.mode"] == "when_needed"
}

// dismiss follows the requests that only clear a warning, and shows the others.
func (s *source) dismiss(ctx context.Context) error {
	for _, n := range Sorted(s.tables) {
		p := s.tables[n]
		if r := s.task.Snapshots[n.String()]; r.Dismiss && r.ID != p.Request {
			p.Gap, p.Stale, p.Request = Gap{}, false, r.ID
			if err := s.save(ctx, n); err != nil {
				return err
			}
		}
		s.publishWarning(n)
	}
	for table, r := range s.task.Snapshots {
		named := func(n Name) bool { return n.String() == table }
		if !r.Dismiss && !slices.ContainsFunc(Sorted(s.ids), named) && !slices.ContainsFunc(Sorted(s.tables), named) {
			s.warnings.Set(table, fmt.Sprintf("a snapshot of %q was asked for, which is no captured table: look at its spelling; %s --dismiss "+
				"clears this", table, s.command(table)))
		}
	}
	return nil
}

// truncates reports whether a truncation becomes a record.
func (s *source) truncates() bool {
	return !s.settings.Bool("unwrap") && !slices.Contains(s.settings.skipped, change.OpTruncate)
}

func (s *source) command(table string) string {
	if strings.ContainsFunc(table, func(r rune) bool { return change.Topic(string(r)) != string(r) }) {
		table = "'" + strings.ReplaceAll(table, "'", `'\''`) + "'"
	}
	return "millstream connect snapshot " + s.task.Connector + " " + table
}

func (s *source) publishWarning(n Name) {
	p, command := s.tables[n], s.command(n.String())
	why, remedy := p.Why, "run "+command
	switch _, there := s.ids[n]; {
	case why == "" && !p.Stale:
		s.warnings.Set(n.String(), "")
		return
	case !there:
		remedy = "drop its copies, and run " + command + " --dismiss"
	case (p.Removed || p.Stale) && !s.truncates():
		remedy = "empty its copies, and then " + remedy
	}
	if why == "" {
		why = "it was read again, and rows that were gone by then are still in the topic"
	}
	s.warnings.Set(n.String(), fmt.Sprintf("table %q differs from topic %s: %s; %s (--dismiss only clears this warning)",
		n, s.settings.Topic(n), why, remedy))
}

// Gap takes what the current transaction has done to a table without rows in the log.
func (l *Log) Gap(ctx context.Context, n Name, g Gap) error {
	if l.at.At[0] < l.s.at.At[0] {
		return nil
	}
	return l.s.addGap(ctx, n, g)
}

// Note adds a fact that only the log tells, unless the table has one of that key. Database.Compare gets it.
func (l *Log) Note(ctx context.Context, n Name, key string) error {
	p := l.s.tables[n]
	if p == nil || p.Facts == nil || l.at.At[0] < l.s.at.At[0] {
		return nil
	}
	if c := l.s.catalog; c != nil && l.view == nil && l.at.At[0] >= c.At { // it is from before this transaction
		if err := l.s.judge(ctx); err != nil {
			return err
		}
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

// Look has the catalog asked behind the current transaction, unless it was asked well after the time of that.
func (l *Log) Look(committed time.Time) {
	l.curious = l.curious || l.looked.Sub(committed) < time.Minute
}
