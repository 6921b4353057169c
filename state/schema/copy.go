package schema

// Copy compares a snapshot of another registry with this one, version by version:
//
//	there        here                         result
//	a/1 = id 7   nothing                      written, with the snapshot's origin
//	a/1 = id 7   id 7 is another schema       a conflict
//	a/1 = id 7   a/1 = id 3, copied earlier   replaced: the subject was deleted and registered again
//	a/1 = id 7   a/1 = id 3, registered here  a conflict
//	nothing      a/1, copied earlier          removed, if the snapshot confirms that
//	ids 1, 9     id 5, registered here        a conflict: the other registry had a schema 5, and records may still name it
//	ids 1, 9     id 12, registered here       left alone
//
// After any conflict nothing is copied. The rows depend on nothing but the two states, so a copy can be repeated after a crash.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Snapshot is the content of another registry.
//
// Unstable: it is exported for the node's mirrors.
type Snapshot struct {
	Origin   string           // identifies that registry; not empty
	Position int64            // grows when it gets a new schema
	Versions []Version        // including soft-deleted ones
	Removed  []Version        // known to be permanently deleted; only Subject and Number count
	Levels   map[string]Level // by subject, or Global; empty for a subject without its own. The level of any other subject stays.
	Highest  ID               // of all that it is known to have assigned

	Conflicts []string // reasons not to copy it that its reader has found
}

// Comparison says how a registry differs from a Snapshot, even after Copy. Its versions are sorted by subject and number.
//
// Unstable: it is exported for the node's mirrors.
type Comparison struct {
	Conflicts []string  // some of the reasons why nothing is copied
	OnlyHere  []Version // they do not come from the other registry
	Absent    []Version // they were copied, and the snapshot neither has them nor says that they are removed
	Kept      []Version // they are deleted in the other registry, and stay here
}

const (
	mostConflicts = 20
	// firstHostedID is the first ID of a registry in Confluent Cloud, which never assigns a lower one.
	firstHostedID = 100_001
)

type copying struct {
	Comparison
	r        *Registry
	from     Snapshot
	keeps    func(subject string) bool
	onlyAdds bool

	theirs   map[place]*Version
	theirIDs map[ID]*Version
	lowest   ID

	rows         []Row
	count, bytes int // of the registry after the rows
}

// Copy returns the rows that make this registry a read-only copy of another. Once the mirror has released the registry, they only
// add versions. keeps reports whether deletions in a subject are left out.
//
// Unstable: it is exported for the node's mirrors.
func (r *Registry) Copy(mirror string, incarnation uint64, from Snapshot, keeps func(subject string) bool) (Comparison, []Row) {
	was, known := r.mirrorings[mirror]
	begun := known && was.Incarnation == incarnation
	next := Mirroring{Mirror: mirror, Incarnation: incarnation, Origin: from.Origin, Position: from.Position, Released: begun && was.Released}
	c := copying{r: r, from: from, keeps: keeps, onlyAdds: next.Released, count: r.count, bytes: r.bytes}
	c.Conflicts = slices.Clone(from.Conflicts)
	c.checkOtherMirrors(mirror)
	c.copyVersions()
	c.remove(c.reviewOwn())
	c.copyLevels()
	if c.count > MaxVersions || c.bytes > MaxBytes {
		c.conflict("the registry would have %d versions of %d bytes, and may have %d of %d", c.count, c.bytes, MaxVersions, MaxBytes)
	}
	if c.Conflicts != nil {
		if !begun || was.Stopped == c.Conflicts[0] {
			return c.Comparison, nil
		}
		was.Stopped = c.Conflicts[0]
		return c.Comparison, []Row{was.row()}
	}
	// The rows may take several appends. The lock comes before them, and the position after them.
	if !begun {
		c.rows = slices.Insert(c.rows, 0, Mirroring{Mirror: mirror, Incarnation: incarnation, Origin: from.Origin, Position: -1}.row())
	}
	if from.Highest > r.highest {
		c.rows = append(c.rows, highestRow(from.Highest))
	}
	if next != was {
		c.rows = append(c.rows, next.row())
	}
	return c.Comparison, c.rows
}

func (c *copying) conflict(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(c.Conflicts) < mostConflicts && !slices.Contains(c.Conflicts, text) {
		c.Conflicts = append(c.Conflicts, text)
	}
}

func (c *copying) checkOtherMirrors(own string) {
	for _, m := range c.r.Mirrorings() {
		if m.Mirror != own && !m.Released && m.Origin != c.from.Origin {
			c.conflict("the mirror %s copies another registry into this one", m.Mirror)
		}
	}
}

func (c *copying) copied(v *Version) bool { return c.r.origins[v.place()] == c.from.Origin }

func (r *Registry) same(a, b Schema) bool {
	identical := a.Text == b.Text && a.language() == b.language() && slices.Equal(a.References, b.References)
	return identical || r.identityOf(a) == r.identityOf(b)
}

// copyVersions goes by ID, so that a schema comes after those that it references.
func (c *copying) copyVersions() {
	c.theirs, c.theirIDs = map[place]*Version{}, map[ID]*Version{}
	all := slices.SortedFunc(slices.Values(c.from.Versions), func(a, b Version) int { return cmp.Or(cmp.Compare(a.ID, b.ID), byPlace(a, b)) })
	if len(all) > 0 {
		c.lowest, c.from.Highest = all[0].ID, max(c.from.Highest, all[len(all)-1].ID)
	}
	for i := range all {
		v := &all[i]
		switch twin, ours := c.theirIDs[v.ID], c.r.ids[v.ID]; {
		case twin != nil && !c.r.same(twin.Schema, v.Schema):
			c.conflict("the other registry has two schemas with the id %d, in %.200q and %.200q", v.ID, twin.Subject, v.Subject)
		case ours != nil && !c.r.same(ours[0].Schema, v.Schema):
			c.conflict("the id %d is version %d of %.200q there, and another schema here: version %d of %.200q",
				v.ID, v.Number, v.Subject, ours[0].Number, ours[0].Subject)
		default:
			c.copyVersion(*v)
		}
		c.theirs[v.place()], c.theirIDs[v.ID] = v, v
	}
}

func (c *copying) copyVersion(v Version) {
	ours := c.r.at(v.place())
	switch {
	case ours == nil:
		c.count++
	case ours.ID != v.ID && (c.onlyAdds || !c.copied(ours) || c.keeps(v.Subject)):
		c.conflict("version %d of %.200q has the id %d there, and %d here", v.Number, v.Subject, v.ID, ours.ID)
		return
	case ours.ID == v.ID && (c.onlyAdds || c.copied(ours) && ours.Deleted == v.Deleted):
		return
	case v.Deleted && !ours.Deleted && c.keeps(v.Subject):
		c.Kept = append(c.Kept, *ours)
		return
	default:
		c.bytes -= ours.size()
	}
	c.bytes += v.size()
	c.rows = append(c.rows, copiedRow(v, c.from.Origin))
}

// reviewOwn sorts the versions that the other registry lacks, and returns those that it has removed.
func (c *copying) reviewOwn() (going map[place]bool) {
	removed, going := map[place]bool{}, map[place]bool{}
	for _, v := range c.from.Removed {
		removed[v.place()] = true
	}
	for _, v := range c.r.Versions("", AlsoDeleted) {
		switch theirs := c.theirs[v.place()]; {
		case theirs != nil && (c.copied(&v) || theirs.ID == v.ID && c.r.same(theirs.Schema, v.Schema)):
		case !c.copied(&v):
			c.OnlyHere = append(c.OnlyHere, v)
			if c.onceAssignedThere(v.ID) {
				c.conflict("the id %d is version %d of %.200q here, and the other registry has deleted or hides its own schema with that id",
					v.ID, v.Number, v.Subject)
			}
		case c.onlyAdds:
		case c.keeps(v.Subject):
			c.Kept = append(c.Kept, v)
		case removed[v.place()]:
			going[v.place()] = true
		default:
			c.Absent = append(c.Absent, v)
		}
	}
	return going
}

// onceAssignedThere reports whether records of the other cluster may mean a schema by an ID that neither registry has.
func (c *copying) onceAssignedThere(id ID) bool {
	belowHosted := id < firstHostedID && c.lowest >= firstHostedID
	return id <= c.from.Highest && !belowHosted && c.theirIDs[id] == nil && !slices.ContainsFunc(c.r.ids[id], c.copied)
}

// remove keeps what a remaining version references.
func (c *copying) remove(going map[place]bool) {
	stays := func(v *Version) bool {
		theirs := c.theirs[v.place()]
		return !going[v.place()] && (theirs == nil || theirs.ID == v.ID)
	}
	for before := -1; len(going) != before; {
		before = len(going)
		for p := range going {
			if slices.ContainsFunc(c.r.referrers[p], stays) {
				delete(going, p)
				c.Kept = append(c.Kept, *c.r.at(p))
			}
		}
	}
	slices.SortFunc(c.Kept, byPlace)
	var versions []Version
	for p := range going {
		versions = append(versions, *c.r.at(p))
	}
	if versions == nil {
		return
	}
	slices.SortFunc(versions, byPlace)
	c.rows = append(c.rows, c.r.removal(versions)...)
	c.from.Levels = maps.Collect(maps.All(c.from.Levels)) // the caller's map is read-only
	for _, v := range versions {
		c.count, c.bytes = c.count-1, c.bytes-v.size()
		_, told := c.from.Levels[v.Subject]
		if !told && !slices.ContainsFunc(c.r.subjects[v.Subject], func(v *Version) bool { return !going[v.place()] }) {
			c.from.Levels[v.Subject] = ""
		}
	}
}

func (c *copying) copyLevels() {
	if c.onlyAdds {
		return
	}
	for _, subject := range slices.Sorted(maps.Keys(c.from.Levels)) {
		kept := func(v Version) bool { return v.Subject == subject }
		switch to := c.from.Levels[subject]; {
		case to == c.r.levels[subject], subject == Global && to == c.r.Level(Global):
		case to != "":
			c.rows = append(c.rows, Row{subjectKey(kindLevel, subject), encode(value{Subject: subject, Level: to})})
		case !slices.ContainsFunc(c.Kept, kept): // the deletion of a subject removes its level too
			c.rows = append(c.rows, Row{Key: subjectKey(kindLevel, subject)})
		}
	}
}
