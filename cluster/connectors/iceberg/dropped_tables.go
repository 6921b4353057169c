package iceberg

// A dropped table may never get another record, and of most tables the sink remembers only a hash in a roster. So a task that starts takes
// all those hashes, and strikes out the one of each name that it meets: in a receipt, the settings, a listing or a record. What remains is
// nameless, and the status counts it:
//
//	roster   a1 b2 c3 d4
//	listing  t0 (a1), t1 (b2)
//	receipt  t2 (c3), which warns by its name
//	remains  d4
//
// The ID of each warning is that hash, so a table that the user has accepted by its name stays accepted without it.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	// anyDroppedSubject gives the ID that accepts every dropped table, for a user who drops old ones regularly.
	anyDroppedSubject = "any dropped table"
	// maxSearchedNamespaces bounds searchNameless.
	maxSearchedNamespaces = 500
	// maxShownIDs is how many IDs of nameless tables a warning has.
	maxShownIDs = 20
)

// shortHash is a table's hash as a roster has it.
type shortHash struct {
	value uint32
	shift uint8
}

func hashOfName(name iceberg.Name) shortHash { return shortHash{value: roster{}.hashOf(name)} }

// droppedID returns the ID of the warning about a dropped table, and whether the user has yet to accept it.
func (s *sink) droppedID(h shortHash) (id string, isShown bool) {
	_, isShown = s.warningID(anyDroppedSubject)
	accepts := func(id string) bool {
		hash, err := strconv.ParseUint(id, 16, hashBits)
		return err == nil && uint32(hash)>>h.shift == h.value
	}
	return fmt.Sprintf("%08x", h.value<<h.shift), isShown && !slices.ContainsFunc(s.task.Config.List(keyDismissed), accepts)
}

// beginNameless leaves out the topics whose tables the settings name.
func (s *sink) beginNameless() {
	s.nameless = map[shortHash][]string{}
	for p, text := range s.receipts {
		if from := s.topics[p.Topic]; from == nil || !from.hasUnnamedTables() {
			continue
		}
		_, encoded := cutRoster(text)
		r := parseRoster(encoded)
		for _, value := range r.hashes {
			h := shortHash{value, r.shift}
			if _, isShown := s.droppedID(h); isShown && !slices.Contains(s.nameless[h], p.Topic) {
				s.nameless[h] = append(s.nameless[h], p.Topic)
			}
		}
	}
	for _, text := range s.receipts {
		for _, r := range parseReceipts(text) {
			s.noteName(r.name())
		}
	}
}

// noteName reports whether the table was nameless.
func (s *sink) noteName(name iceberg.Name) bool {
	before := len(s.nameless)
	if before == 0 {
		return false
	}
	hash := hashOfName(name).value
	for shift := range uint8(hashBits + 1) {
		delete(s.nameless, shortHash{hash >> shift, shift})
	}
	return len(s.nameless) < before
}

// searchNameless is for a field that may name any namespace. It lists those of the catalog until no table is nameless, and returns the
// tables that it has found. A failed listing only leaves its tables nameless, which the status says.
func (s *sink) searchNameless(ctx context.Context) (found []iceberg.Name) {
	if !s.task.Config.Bool(keyDynamic) || !s.env.External {
		return nil
	}
	namespaces := []string{""}
	for i := 0; i < min(len(namespaces), maxSearchedNamespaces) && len(s.nameless) > 0 && ctx.Err() == nil; i++ {
		if namespaces[i] != "" {
			tables, _ := s.env.Catalog.Tables(ctx, namespaces[i])
			for _, table := range tables {
				if name := (iceberg.Name{Namespace: namespaces[i], Table: table}); s.noteName(name) {
					found = append(found, name)
				}
			}
		}
		children, _ := s.env.Catalog.Namespaces(ctx, namespaces[i])
		for _, child := range children {
			if len(namespaces) < maxSearchedNamespaces && !slices.Contains(namespaces, child) { // some catalogs ignore the parent
				namespaces = append(namespaces, child)
			}
		}
	}
	return found
}

func (s *sink) namelessWarnings() []string {
	if len(s.nameless) == 0 {
		return nil
	}
	var shift uint8
	for h := range s.nameless {
		shift = max(shift, h.shift)
	}
	tables, ids, topics := map[uint32]bool{}, map[string]bool{}, map[string]bool{}
	for h, from := range s.nameless {
		id, _ := s.droppedID(h)
		tables[h.value>>(shift-h.shift)], ids[id] = true, true // rosters may have one table's hash in several lengths
		for _, topic := range from {
			topics[topic] = true
		}
	}
	from, shown := slices.Sorted(maps.Keys(topics)), slices.Sorted(maps.Keys(ids))
	anyID, _ := s.warningID(anyDroppedSubject)
	return []string{fmt.Sprintf("the sink cannot find %d of the tables that it has written from %.300s, and no longer has their names. "+
		"Such a table was dropped or not restored, and its rows are gone, unless it lies where the sink no longer looks. It looks again "+
		"when the task starts. To accept this, add %s to %s, or %s for later ones too. %s", len(tables), strings.Join(from, ", "),
		strings.Join(shown[:min(len(shown), maxShownIDs)], ","), keyDismissed, anyID, s.rebuildSteps(removeFurther, from))}
}

// droppedWarnings is for a table that takes records again. With the first one, warnIfDropped takes over.
func (t *target) droppedWarnings() []string {
	if !t.wasDropped {
		return nil
	}
	id, isShown := t.sink.droppedID(hashOfName(t.Name))
	if !isShown {
		return nil
	}
	return []string{fmt.Sprintf("table %q was dropped or not restored, so its rows are gone. To accept that, add %s to %s. %s",
		t.Name, id, keyDismissed, t.rebuildAdvice())}
}
