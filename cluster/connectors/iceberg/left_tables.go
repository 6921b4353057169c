package iceberg

// A table that the settings have left behind stays in its catalog, and its readers would not notice. So the sink searches for such tables
// when it opens and when its topics change. Nothing is stored, since a table says who has written it, and from which topics.
//
// The first task that has a topic lists the connector's namespace, and those that the settings name. A table elsewhere is known only by
// a receipt, and belongs to the task of its first topic that is still read. So each table is the finding of one task.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/rest"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	// inputsTime is how often a task asks for the connector's topics, of which it notices only its own by itself.
	inputsTime = 5 * time.Second
	// lookAgainTime is how often the findings are checked, and a search that has failed is repeated.
	lookAgainTime = time.Minute
	// Records wait for one step of a search, which ends after either.
	stepTables = 32
	stepTime   = 50 * time.Millisecond
	// maxLeftWarnings is the most tables that have a warning each. More share one.
	maxLeftWarnings = 20
)

// leftSearch is the state of the search for tables that are left behind.
type leftSearch struct {
	builtIn iceberg.Catalog // nil if the node has none

	inputsDue, lookDue time.Time
	isListed           bool
	listFailure        error

	queue    []candidate
	found    map[candidate]finding
	failures map[candidate]error
	warnings []string // of found; nil: to be written
}

// candidate is a table that may be left behind.
type candidate struct {
	name       iceberg.Name
	isExternal bool
	isUnlisted bool // only a receipt names its namespace
}

type finding struct{ id, why string }

func (s *sink) beginSearch() {
	s.left = leftSearch{builtIn: s.env.Catalog, found: map[candidate]finding{}, failures: map[candidate]error{}}
	if s.env.External {
		s.left.builtIn, _ = s.services.Catalog() // it may have tables from before iceberg.catalog.uri was set
	}
}

// searchLeft takes one step, if any is due. A failure becomes a warning, since no record depends on the search.
func (s *sink) searchLeft(ctx context.Context) {
	l, now := &s.left, s.task.Now()
	if !now.Before(l.inputsDue) {
		if l.inputsDue = now.Add(inputsTime); s.reach.follow(s.services.Inputs(s.task.Count)) {
			l.isListed, l.lookDue, l.queue = false, now, nil
		}
	}
	if len(l.queue) == 0 && !now.Before(l.lookDue) {
		all := map[candidate]bool{}
		if l.lookDue = now.Add(lookAgainTime); !l.isListed {
			l.listFailure = s.listCandidates(ctx, all)
			l.isListed = l.listFailure == nil
		}
		for _, c := range slices.Concat(slices.Collect(maps.Keys(l.found)), slices.Collect(maps.Keys(l.failures))) {
			all[c] = true
		}
		l.queue = slices.SortedFunc(maps.Keys(all), compareCandidates)
	}
	for i := 0; i < stepTables && len(l.queue) > 0 && s.task.Now().Sub(now) < stepTime && ctx.Err() == nil; i++ {
		c := l.queue[0]
		l.queue = l.queue[1:]
		f, err := s.examine(ctx, c)
		if err != nil {
			l.failures[c] = fmt.Errorf("table %q: %w", c.name, err)
		} else {
			l.note(c, f)
		}
	}
}

func compareCandidates(a, b candidate) int { return strings.Compare(a.name.String(), b.name.String()) }

// note replaces what is known of a table. The zero finding means that it is not left behind.
func (l *leftSearch) note(c candidate, f finding) {
	if delete(l.failures, c); f == l.found[c] {
		return
	}
	if l.found[c], l.warnings = f, nil; f == (finding{}) {
		delete(l.found, c)
	}
}

// noteWritten ends the warning about a table that has got records.
func (s *sink) noteWritten(name iceberg.Name) {
	for _, isUnlisted := range []bool{false, true} {
		s.left.note(candidate{name, s.env.External, isUnlisted}, finding{})
	}
}

// isFirst reports whether no earlier task has a topic. A task without one does not open its sink.
func (s *sink) isFirst() bool {
	return !slices.ContainsFunc(slices.Collect(maps.Values(s.reach.inputs)), func(task int) bool { return task < s.task.Number })
}

// listedNamespaces leaves out other namespaces that ${topic} or a field could give: a whole catalog is too large to search.
func (s *sink) listedNamespaces() map[string]bool {
	all := map[string]bool{s.task.Connector: true}
	for _, format := range s.router.tables {
		if namespace := s.router.split(format).Namespace; !strings.Contains(namespace, topicPlaceholder) {
			all[namespace] = true
		}
	}
	return all
}

// listCandidates adds the tables that this task has to examine. It continues after an error.
func (s *sink) listCandidates(ctx context.Context, all map[candidate]bool) (first error) {
	add := func(c candidate) {
		if len(all) >= maxOpenTables {
			first = cmp.Or(first, fmt.Errorf("its namespaces have more than %d other tables", maxOpenTables))
		} else if c.isExternal != s.env.External || s.reach.tables[c.name] == nil {
			all[c] = true
		}
	}
	list := func(catalog iceberg.Catalog, namespace string, isExternal bool) {
		names, err := catalog.Tables(ctx, namespace)
		if !rest.IsForbidden(err) {
			first = cmp.Or(first, err)
		}
		for _, name := range names {
			add(candidate{name: iceberg.Name{Namespace: namespace, Table: name}, isExternal: isExternal})
		}
	}
	isFirst, listed := s.isFirst(), s.listedNamespaces()
	if isFirst && s.left.builtIn != nil {
		list(s.left.builtIn, s.task.Connector, false)
	}
	if !s.env.External {
		return first
	}
	for _, text := range s.receipts {
		for _, r := range parseReceipts(text) {
			if isFirst || !listed[r.Namespace] {
				add(candidate{r.name(), true, !listed[r.Namespace]})
			}
		}
	}
	if isFirst {
		for _, namespace := range slices.Sorted(maps.Keys(listed)) {
			list(s.env.Catalog, namespace, true)
		}
	}
	return first
}

// examine reads only a table's metadata.
func (s *sink) examine(ctx context.Context, c candidate) (finding, error) {
	catalog, isPresent := s.left.builtIn, c.isExternal == s.env.External
	if c.isExternal {
		catalog = s.env.Catalog
	}
	if !c.isUnlisted && !s.isFirst() || isPresent && s.reach.tables[c.name] != nil {
		return finding{}, nil
	}
	t, err := catalog.Load(ctx, c.name)
	if errors.Is(err, iceberg.ErrNoTable) || errors.Is(err, iceberg.ErrForeign) || rest.IsForbidden(err) && !s.hasReceipt(c.name) {
		return finding{}, nil
	} else if err != nil {
		return finding{}, err
	}
	// The built-in catalog keeps its tables in a recovery, which changes the cluster's ID. In another, a namesake may still write them.
	ledger, topics := table.StoredLedger(t.Metadata), t.Topics()
	if ledger.Connector != s.task.Connector || c.isExternal && ledger.Cluster != s.task.ClusterID {
		return finding{}, nil
	}
	if i := slices.IndexFunc(topics, s.reach.reads); c.isUnlisted && i >= 0 && s.reach.inputs[topics[i]] != s.task.Number {
		return finding{}, nil
	}
	why := "of the built-in catalog is no longer written, because " + keyCatalog + " is set"
	if isPresent {
		why = s.reach.whyLeft(c.name, topics, ledger.Routing)
	}
	// To accept a table does not accept that it is left behind again after later records.
	id, isShown := s.warningID("left " + t.UUID + t.Properties[iceberg.PropertyNewest])
	if why == "" || !isShown {
		return finding{}, nil
	}
	return finding{id, why}, nil
}

func (s *sink) hasReceipt(name iceberg.Name) bool {
	for _, text := range s.receipts {
		if slices.ContainsFunc(parseReceipts(text), func(r receipt) bool { return r.name() == name }) {
			return true
		}
	}
	return false
}

// failure returns one reason why findings may be missing, or nil.
func (l *leftSearch) failure() error {
	if l.listFailure != nil || len(l.failures) == 0 {
		return l.listFailure
	}
	return l.failures[slices.MinFunc(slices.Collect(maps.Keys(l.failures)), compareCandidates)]
}

// leftWarnings returns a read-only slice.
func (s *sink) leftWarnings() []string {
	l := &s.left
	if l.warnings != nil {
		return l.warnings
	}
	l.warnings = []string{}
	all := slices.SortedFunc(maps.Keys(l.found), compareCandidates)
	if len(all) <= maxLeftWarnings {
		for _, c := range all {
			l.warnings = append(l.warnings, fmt.Sprintf("table %q %s. Its readers get no new rows. Point the sink at it again, or move them and "+
				"%s; to keep it as it is, add %s to %s", c.name, l.found[c].why, s.removalAdvice(c), l.found[c].id, keyDismissed))
		}
		return l.warnings
	}
	var ids, names []string
	for _, c := range all {
		ids, names = append(ids, l.found[c].id), append(names, c.name.String())
	}
	if id, isShown := s.warningID(strings.Join(slices.Sorted(slices.Values(ids)), ",")); isShown {
		l.warnings = append(l.warnings, fmt.Sprintf("%d tables are left behind by the sink's topics or settings, so their readers get no new "+
			"rows. Point the sink at them again, or remove each; for the first, %s. To keep them all as they are, add %s to %s. They are %.800s",
			len(all), s.removalAdvice(all[0]), id, keyDismissed, strings.Join(names, ", ")))
	}
	return l.warnings
}

func (s *sink) removalAdvice(c candidate) string {
	if c.isExternal {
		return "drop the table in its catalog"
	}
	return fmt.Sprintf("run `millstream connect stop %s`, `millstream iceberg rm %s --yes` and `millstream connect resume %[1]s`",
		s.task.Connector, capturestate.ShellWord(c.name.String()))
}

// formerTopics returns the topics that have rows in a table, and no longer lead to it.
func (s *sink) formerTopics(name iceberg.Name, topics []string, ledger *table.Ledger) (former []string) {
	for _, topic := range topics {
		if !s.reach.leads(topic, name) && !slices.Contains(ledger.Emptied, topic) {
			former = append(former, topic)
		}
	}
	return former
}

// formerTopicWarnings is for an upserted table that other topics go on writing. It is not stored, since a topic may return.
func (t *target) formerTopicWarnings() []string {
	if !t.Ledger.Upsert || t.Metadata() == nil || t.IsEmpty() {
		return nil
	}
	former := t.sink.formerTopics(t.Name, t.topics, &t.Ledger)
	if former == nil || t.sink.reach.whyLeft(t.Name, t.topics, t.Ledger.Routing) != "" {
		return nil
	}
	list := strings.Join(former, ", ")
	id, isShown := t.sink.warningID(t.Metadata().UUID + "former " + list)
	if !isShown {
		return nil
	}
	return []string{fmt.Sprintf("table %q keeps the rows of topic %.300s, which no longer leads to it, so nothing will update or delete "+
		"them: point the sink at that topic again, or %s; to accept them, add %s to %s. %s", t.Name, list, rebuildWords, id, keyDismissed,
		t.rebuildAdvice())}
}
