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
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/rest"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// inputsTime is how often a task asks for the connector's topics, of which it notices only its own by itself.
	inputsTime = 5 * time.Second
	// lookAgainTime is how often the findings are checked.
	lookAgainTime = time.Minute
	// Records wait for one step of a search, which begins no further request after either.
	stepTables = 32
	stepTime   = 50 * time.Millisecond
	// searchTimeout limits a load or a listing of the search.
	searchTimeout = 5 * time.Second
	// searchShare gives the search at most one part in so many of a task's time.
	searchShare = 20
)

// searchBackoff is for the requests of the search that have failed.
var searchBackoff = backoff.Policy{Min: lookAgainTime, Max: time.Hour}

// leftSearch is the state of the search for tables that are left behind.
type leftSearch struct {
	builtIn iceberg.Catalog // nil if the node has none

	inputsDue, stepDue, lookDue, retryDue time.Time
	retries                               int  // since the last pass without a failure
	isRetry                               bool // the present pass over the queue includes the failures

	queue    []candidate
	found    map[candidate]iceberg.LeftTable
	failures map[candidate]error
	warnings []string // of found; nil: to be written
}

// candidate is a table that may be left behind, or without a table's name a namespace to list.
type candidate struct {
	name       iceberg.Name
	isExternal bool
	isUnlisted bool // only a receipt names its namespace
}

func (s *sink) beginSearch() {
	s.left = leftSearch{builtIn: s.env.Catalog, found: map[candidate]iceberg.LeftTable{}, failures: map[candidate]error{}}
	if s.env.External {
		s.left.builtIn, _ = s.services.Catalog() // it may have tables from before iceberg.catalog.uri was set
	}
}

// searchLeft takes one step, if any is due. A failure becomes a warning, since no record depends on the search.
func (s *sink) searchLeft(ctx context.Context) {
	l, began := &s.left, s.task.Now()
	s.planSearch(began)
	if len(l.queue) == 0 || began.Before(l.stepDue) {
		return
	}
	for i := 0; i < stepTables && len(l.queue) > 0 && s.task.Now().Sub(began) < stepTime && ctx.Err() == nil; i++ {
		c := l.queue[0]
		l.queue = l.queue[1:]
		delete(l.failures, c)
		if err := s.visit(ctx, c); err != nil {
			l.failures[c] = err
		}
	}
	now := s.task.Now()
	if l.stepDue = began.Add(searchShare * now.Sub(began)); len(l.queue) > 0 {
		return
	}
	if l.lookDue = now.Add(lookAgainTime); len(l.failures) == 0 {
		l.retries, l.retryDue = 0, now
	} else if l.isRetry {
		l.retries, l.retryDue = l.retries+1, now.Add(searchBackoff.Delay(l.retries))
	}
}

// planSearch fills the queue: with everything at first and when the topics have changed, and otherwise with the findings and failures.
func (s *sink) planSearch(now time.Time) {
	l := &s.left
	known := func() []candidate { return slices.Collect(maps.Keys(l.found)) }
	if isNew := l.inputsDue.IsZero(); !now.Before(l.inputsDue) {
		if l.inputsDue = now.Add(inputsTime); s.reach.follow(s.services.Inputs(s.task.Count)) || isNew {
			l.queue, l.isRetry = nil, true
			l.enqueue(slices.Concat(s.firstCandidates(), known(), slices.Collect(maps.Keys(l.failures))))
		}
	}
	if len(l.queue) > 0 || now.Before(l.lookDue) {
		return
	}
	_, isShown := s.warningID(searchSubject) // an accepted failure is not worth another request
	l.lookDue, l.isRetry = now.Add(lookAgainTime), isShown && !now.Before(l.retryDue)
	if l.enqueue(known()); l.isRetry {
		l.enqueue(slices.Collect(maps.Keys(l.failures)))
	}
}

func (l *leftSearch) enqueue(more []candidate) {
	l.queue = append(l.queue, more...)
	slices.SortFunc(l.queue, compareCandidates)
	l.queue = slices.Compact(l.queue)
}

// compareCandidates puts namespaces first.
func compareCandidates(a, b candidate) int {
	return cmp.Or(strings.Compare(a.name.Table, b.name.Table), strings.Compare(a.name.Namespace, b.name.Namespace))
}

// visit makes at most one load or listing.
func (s *sink) visit(ctx context.Context, c candidate) (err error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	catalog, subject := s.left.builtIn, fmt.Sprintf("table %q", c.name)
	if c.isExternal {
		catalog = s.env.Catalog
	}
	if c.name.Table == "" {
		subject, err = fmt.Sprintf("namespace %q", c.name.Namespace), s.list(ctx, catalog, c)
	} else {
		var t iceberg.LeftTable
		if t, err = s.examine(ctx, catalog, c); err == nil {
			s.left.note(c, t)
		}
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: no response within %v", subject, searchTimeout)
	}
	return fmt.Errorf("%s: %w", subject, err)
}

// note replaces what is known of a table. The zero value means that it needs no warning.
func (l *leftSearch) note(c candidate, t iceberg.LeftTable) {
	if delete(l.failures, c); t == l.found[c] {
		return
	}
	if l.found[c], l.warnings = t, nil; t == (iceberg.LeftTable{}) {
		delete(l.found, c)
	}
}

// noteWritten ends the warning about a table that has got records.
func (s *sink) noteWritten(name iceberg.Name) {
	for _, isUnlisted := range []bool{false, true} {
		s.left.note(candidate{name, s.env.External, isUnlisted}, iceberg.LeftTable{})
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

// firstCandidates returns the namespaces that this task has to list, and the tables that it knows by receipts.
func (s *sink) firstCandidates() (all []candidate) {
	isFirst, listed := s.isFirst(), s.listedNamespaces()
	if isFirst && s.left.builtIn != nil {
		all = append(all, candidate{name: iceberg.Name{Namespace: s.task.Connector}})
	}
	if !s.env.External {
		return all
	}
	for _, text := range s.receipts {
		for _, r := range parseReceipts(text) {
			if c := (candidate{r.name(), true, !listed[r.Namespace]}); (isFirst || c.isUnlisted) && !s.isWritten(c) {
				all = append(all, c)
			}
		}
	}
	if isFirst {
		for namespace := range listed {
			all = append(all, candidate{name: iceberg.Name{Namespace: namespace}, isExternal: true})
		}
	}
	return all
}

// isWritten reports whether the settings alone show that all records of a topic go to a table.
func (s *sink) isWritten(c candidate) bool {
	return c.isExternal == s.env.External && s.reach.tables[c.name] != nil && s.router.field == nil
}

// list adds the tables of a namespace to the queue, also some before an error.
func (s *sink) list(ctx context.Context, catalog iceberg.Catalog, c candidate) error {
	if !s.isFirst() {
		return nil
	}
	names, err := catalog.Tables(ctx, c.name.Namespace)
	if rest.IsForbidden(err) {
		err = nil
	}
	var more []candidate
	for _, c.name.Table = range names {
		if len(s.left.queue)+len(more) >= maxOpenTables {
			err = cmp.Or(err, fmt.Errorf("the sink's namespaces have more than %d other tables", maxOpenTables))
			break
		}
		if c.name.Table != "" && !s.isWritten(c) {
			more = append(more, c)
		}
	}
	s.left.enqueue(more)
	return err
}

// examine reads only a table's metadata. It returns the zero value unless the table needs a warning.
func (s *sink) examine(ctx context.Context, catalog iceberg.Catalog, c candidate) (none iceberg.LeftTable, _ error) {
	if !c.isUnlisted && !s.isFirst() || s.isWritten(c) {
		return none, nil
	}
	t, err := catalog.Load(ctx, c.name)
	if errors.Is(err, iceberg.ErrNoTable) || errors.Is(err, iceberg.ErrForeign) || rest.IsForbidden(err) && !s.hasReceipt(c.name) {
		return none, nil
	} else if err != nil {
		return none, err
	}
	// The built-in catalog keeps its tables in a recovery, which changes the cluster's ID. In another, a namesake may still write them.
	ledger, topics := table.StoredLedger(t.Metadata), t.Topics()
	if ledger.Connector != s.task.Connector || c.isExternal && ledger.Cluster != s.task.ClusterID {
		return none, nil
	}
	if i := slices.IndexFunc(topics, s.reach.reads); c.isUnlisted && i >= 0 && s.reach.inputs[topics[i]] != s.task.Number {
		return none, nil
	}
	left := iceberg.LeftTable{Name: c.name, UUID: t.UUID, IsExternal: c.isExternal}
	left.NewestMs, _ = strconv.ParseInt(t.Properties[iceberg.PropertyNewest], 10, 64) // 0 without the property
	if c.isExternal != s.env.External {
		left.Why = "of the built-in catalog is no longer written, because " + keyCatalog + " is set"
	} else if left.Why = s.reach.whyLeft(c.name, topics, ledger.Routing); slices.ContainsFunc(topics, s.reach.reads) {
		left.Change = ledger.Routing + s.reach.routing(c.name)
	}
	if left.Why == "" || left.IsAccepted(s.task.Config.List(keyDismissed)) {
		return none, nil
	}
	return left, nil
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
	if len(l.failures) == 0 {
		return nil
	}
	return l.failures[slices.MinFunc(slices.Collect(maps.Keys(l.failures)), compareCandidates)]
}

// leftWarnings returns a read-only slice.
func (s *sink) leftWarnings() []string {
	l := &s.left
	if l.warnings == nil && len(l.found) > 0 {
		var all []iceberg.LeftTable
		for _, c := range slices.SortedFunc(maps.Keys(l.found), compareCandidates) {
			all = append(all, l.found[c])
		}
		l.warnings = iceberg.LeftWarnings(s.task.Connector, all)
	}
	return l.warnings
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
