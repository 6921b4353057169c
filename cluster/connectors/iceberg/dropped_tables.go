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
// The ID of each warning derives from the hash and the table's last stamp. So a table that the user has accepted by its name stays accepted
// without that, until it is written and dropped again.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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

// namelessTables has the tables of which only a hash is left, also accepted ones: the search may still find those.
type namelessTables struct {
	byHash     map[shortHash]namelessTable
	namespaces []string  // that searchNameless has met; "" is the catalog
	listed     int       // so many of those
	due        time.Time // of the search's next step
}

func (n *namelessTables) isSearching() bool { return n.listed < len(n.namespaces) && len(n.byHash) > 0 }

// shortHash is a table's hash as a roster has it.
type shortHash struct {
	value uint32
	shift uint8
}

type namelessTable struct {
	last   tableStamp // without a stamp, the hash ends in zeros where it was shortened
	topics []string   // that have fed it
}

// strikeOut removes the hash of a name, and reports whether that was there.
func (n *namelessTables) strikeOut(name iceberg.Name) bool {
	before := len(n.byHash)
	if before == 0 {
		return false
	}
	hash := roster{}.hashOf(name)
	for shift := range uint8(hashBits + 1) {
		delete(n.byHash, shortHash{hash >> shift, shift})
	}
	return len(n.byHash) < before
}

// droppedID returns the ID of the warning about a dropped table, and whether the user has yet to accept it.
func (s *sink) droppedID(last tableStamp) (id string, isShown bool) {
	_, areAnyShown := s.warningID(anyDroppedSubject)
	id, isShown = s.warningID(fmt.Sprintf("%s %08x %d", subjectDropped, last.hash, last.stamp))
	return id, isShown && areAnyShown
}

func (t *target) droppedID() (id string, isShown bool) {
	return t.sink.droppedID(tableStamp{roster{}.hashOf(t.Name), t.sink.lastStamp(t.Name)})
}

// beginNameless leaves out the topics whose tables the settings name.
func (s *sink) beginNameless() {
	n := namelessTables{byHash: map[shortHash]namelessTable{}}
	if s.task.Config.Bool(keyDynamic) && s.env.External {
		n.namespaces = []string{""}
	}
	for p, text := range s.receipts {
		if from := s.topics[p.Topic]; from == nil || !from.hasUnnamedTables() {
			continue
		}
		_, encoded := cutRoster(text)
		r, lasts := parseRoster(encoded), map[uint32]tableStamp{}
		for _, last := range parseStamps(encoded).tables {
			lasts[last.hash>>r.shift] = last
		}
		for _, value := range r.hashes {
			h := shortHash{value, r.shift}
			t, isKnown := n.byHash[h]
			if !isKnown {
				t.last.hash = value << r.shift
			}
			if lasts[value].stamp > t.last.stamp {
				t.last = lasts[value]
			}
			if !slices.Contains(t.topics, p.Topic) {
				t.topics = append(t.topics, p.Topic)
			}
			n.byHash[h] = t
		}
	}
	for _, text := range s.receipts {
		for _, r := range parseReceipts(text) {
			n.strikeOut(r.name())
		}
	}
	for name := range s.targets { // opening a table renews its receipts, which may have displaced those of another
		n.strikeOut(name)
	}
	s.nameless = n
}

// searchNameless is for a field that may name any namespace. It goes on listing those of the catalog for about the given time, until no
// table is nameless. A failed listing only leaves its tables nameless, which the status says.
func (s *sink) searchNameless(ctx context.Context, budget time.Duration) {
	n, began := &s.nameless, s.task.Now()
	if !n.isSearching() || began.Before(n.due) {
		return
	}
	for ; n.isSearching() && s.task.Now().Sub(began) < budget && ctx.Err() == nil; n.listed++ {
		namespace := n.namespaces[n.listed]
		tables, children := s.listNamespace(ctx, namespace)
		for _, child := range children {
			if len(n.namespaces) <= maxSearchedNamespaces && !slices.Contains(n.namespaces, child) { // some catalogs ignore the parent
				n.namespaces = append(n.namespaces, child)
			}
		}
		for _, table := range tables {
			if name := (iceberg.Name{Namespace: namespace, Table: table}); n.strikeOut(name) {
				s.lookAt(ctx, name)
			}
		}
	}
	n.due = began.Add(searchShare * s.task.Now().Sub(began))
}

// listNamespace returns what it gets within searchTimeout.
func (s *sink) listNamespace(ctx context.Context, namespace string) (tables, children []string) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	if namespace != "" {
		tables, _ = s.env.Catalog.Tables(ctx, namespace)
	}
	children, _ = s.env.Catalog.Namespaces(ctx, namespace)
	return tables, children
}

func (s *sink) namelessWarnings() []string {
	if s.nameless.isSearching() {
		return []string{"the sink is still searching the catalog's namespaces for tables that it has written, so their warnings may be " +
			"missing. This ends by itself"}
	}
	if _, isShown := s.warningID(searchSubject); isShown && s.idle.listingFailure != nil { // they may be in that listing
		return nil
	}
	var shift uint8
	for h := range s.nameless.byHash {
		shift = max(shift, h.shift)
	}
	tables, ids, topics := map[uint32]bool{}, map[string]bool{}, map[string]bool{}
	for h, t := range s.nameless.byHash {
		if id, isShown := s.droppedID(t.last); isShown {
			tables[h.value>>(shift-h.shift)], ids[id] = true, true // rosters may have one table's hash in several lengths
			for _, topic := range t.topics {
				topics[topic] = true
			}
		}
	}
	if len(ids) == 0 {
		return nil
	}
	from, shown, accepted := slices.Sorted(maps.Keys(topics)), slices.Sorted(maps.Keys(ids)), "this"
	if len(shown) > maxShownIDs {
		shown, accepted = shown[:maxShownIDs], fmt.Sprintf("the first %d", maxShownIDs)
	}
	anyID, _ := s.warningID(anyDroppedSubject)
	return []string{fmt.Sprintf("the sink cannot find %d of the tables that it has written from %.300s, and no longer has their names. "+
		"Such a table was dropped or not restored, and its rows are gone, unless it lies where the sink no longer looks. It looks again "+
		"when the task starts. To accept %s, add %s to %s, or %s for every dropped table, also later ones. To build the tables again %s",
		len(tables), strings.Join(from, ", "), accepted, strings.Join(shown, ","), keyDismissed, anyID,
		s.rebuildSteps("remove every table "+s.fedByTopics(), from))}
}

// droppedWarnings is for a table that takes records again. With the first one, warnIfDropped takes over.
func (t *target) droppedWarnings() []string {
	if !t.wasDropped {
		return nil
	}
	id, isShown := t.droppedID()
	if !isShown {
		return nil
	}
	return []string{fmt.Sprintf("table %q was dropped or not restored, so its rows are gone. To accept that, add %s to %s. %s",
		t.Name, id, keyDismissed, t.rebuildAdvice())}
}
