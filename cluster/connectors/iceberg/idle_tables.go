package iceberg

// If transforms or a field choose the tables, the settings do not name them, and the receipts have only the latest ones, and none after a
// reset. A table that no record reaches may still have something to say, so the task searches the catalog for those when
// it starts, and then looks at its own ones in turn.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// idleWatch has the sink's tables that are not open. Like the open ones, they are looked at again and again.
type idleWatch struct {
	queue   []turn                // the next is first
	isOwn   map[iceberg.Name]bool // has those, and the one whose turn it is; false for one that has never loaded
	stepDue time.Time

	hasOverflowed  bool // a table had no room in the queue
	listingFailure error
	failures       map[iceberg.Name]error // until the table's next turn, if it gets one
}

type turn struct {
	name iceberg.Name
	due  time.Time
}

// watch gives a table a turn after lookAgainTime.
func (s *sink) watch(name iceberg.Name, isOwn bool) {
	w := &s.idle
	switch _, isQueued := w.isOwn[name]; {
	case isQueued:
		w.isOwn[name] = isOwn
	case len(w.queue) < maxOpenTables:
		w.queue, w.isOwn[name] = append(w.queue, turn{name, s.task.Now().Add(lookAgainTime)}), isOwn
	default:
		w.hasOverflowed = true
	}
}

// failure returns one reason why warnings may be missing, or nil.
func (w *idleWatch) failure() error {
	if w.listingFailure != nil || len(w.failures) == 0 {
		return w.listingFailure
	}
	return w.failures[slices.MinFunc(slices.Collect(maps.Keys(w.failures)), compareNames)]
}

// openIdle opens the tables that may have to warn. It continues after an error, since no record may ever need that table.
func (s *sink) openIdle(ctx context.Context) {
	s.idle = idleWatch{isOwn: map[iceberg.Name]bool{}, failures: map[iceberg.Name]error{}}
	s.beginNameless()
	formats := map[iceberg.Name]bool{}
	for _, text := range s.router.tables {
		formats[s.router.split(text)] = true
	}
	if s.task.Config.Bool(keyDynamic) { // a field may name any namespace; see searchNameless for the others
		for name := range s.targets {
			formats[iceberg.Name{Namespace: name.Namespace, Table: topicPlaceholder}] = true
		}
	}
	names := map[iceberg.Name]bool{}
	for format := range formats {
		found, err := s.tablesLike(ctx, format)
		s.idle.listingFailure = cmp.Or(s.idle.listingFailure, err)
		for _, name := range found {
			names[name] = true
		}
	}
	for _, from := range s.topics {
		for _, r := range from.routes {
			if r.isNamed() && s.hasSurelyFed(r.name) { // a listing lacks it if it was dropped
				names[r.name] = true
			}
		}
	}
	for name := range names {
		if s.nameless.strikeOut(name); ctx.Err() == nil {
			s.lookAt(ctx, name)
		}
	}
	s.searchNameless(ctx, searchTimeout)
}

// watchIdle takes one step through the tables whose turn has come.
func (s *sink) watchIdle(ctx context.Context) {
	w, began := &s.idle, s.task.Now()
	if began.Before(w.stepDue) {
		return
	}
	for len(w.queue) > 0 && !began.Before(w.queue[0].due) && s.task.Now().Sub(began) < stepTime && ctx.Err() == nil {
		name := w.queue[0].name
		w.queue = w.queue[1:]
		s.lookAt(ctx, name)
	}
	w.stepDue = began.Add(searchShare * s.task.Now().Sub(began))
}

// lookAt is for a table that is not in the queue. One that stays closed gets another turn if the sink has fed it, or warns of its failure.
func (s *sink) lookAt(ctx context.Context, name iceberg.Name) {
	w := &s.idle
	delete(w.failures, name)
	isOwn, err := s.openIfNotable(ctx, name)
	if err != nil {
		w.failures[name] = err
	}
	isOwn = isOwn || s.hasSurelyFed(name)
	delete(w.isOwn, name)
	if _, isShown := s.warningID(searchSubject); s.targets[name] == nil && (isOwn || err != nil && isShown) {
		s.watch(name, isOwn)
	}
}

// tablesLike returns the tables whose names fit one with placeholders.
func (s *sink) tablesLike(ctx context.Context, format iceberg.Name) (all []iceberg.Name, _ error) {
	namespaces, err := s.namespacesLike(ctx, format.Namespace)
	if err != nil {
		return nil, err
	}
	for _, namespace := range namespaces {
		tables := []string{format.Table}
		if strings.Contains(format.Table, topicPlaceholder) {
			if tables, err = s.env.Catalog.Tables(ctx, namespace); err != nil {
				return all, err
			}
		}
		for _, name := range tables { // also one that former settings have named is not missing
			s.nameless.strikeOut(iceberg.Name{Namespace: namespace, Table: name})
		}
		for _, name := range matching(tables, format.Table) {
			all = append(all, iceberg.Name{Namespace: namespace, Table: name})
		}
	}
	return all, nil
}

func (s *sink) namespacesLike(ctx context.Context, format string) (all []string, err error) {
	if !strings.Contains(format, topicPlaceholder) {
		return []string{format}, nil
	}
	parents := []string{""}
	if dot := strings.LastIndexByte(format, '.'); dot >= 0 {
		parents, err = s.namespacesLike(ctx, format[:dot])
	}
	for i := 0; i < len(parents) && err == nil; i++ {
		var children []string
		children, err = s.env.Catalog.Namespaces(ctx, parents[i])
		all = append(all, matching(children, format)...)
	}
	return all, err
}

// matching removes the names that a format cannot give.
func matching(names []string, format string) []string {
	pattern := patternOf(format)
	return slices.DeleteFunc(names, func(name string) bool { return !pattern.MatchString(name) })
}

func patternOf(format string) *regexp.Regexp {
	text := strings.ReplaceAll(regexp.QuoteMeta(format), regexp.QuoteMeta(topicPlaceholder), ".+")
	return regexp.MustCompile("^" + text + "$") // the router has checked that it is short, and UTF-8
}

// openIfNotable reads only the metadata of most tables. isOwn means that the table has records of the task's topics.
func (s *sink) openIfNotable(ctx context.Context, name iceberg.Name) (isOwn bool, _ error) {
	if s.targets[name] != nil {
		return false, nil
	}
	loading, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	ledger, topics, err := table.OwnLedger(loading, &s.env, name)
	_, isUnusable := errors.AsType[*table.Unusable](err)
	switch isAbsent := errors.Is(err, iceberg.ErrNoTable) || errors.Is(err, iceberg.ErrForeign); {
	case err == nil || isUnusable || isAbsent:
	case loading.Err() != nil:
		return false, fmt.Errorf("table %q: no response within %v", name, searchTimeout)
	default:
		return false, fmt.Errorf("table %q: %w", name, err)
	}
	s.addToRosters(name, ledger)
	s.noteMode(name, &ledger)
	topics = append(topics, topicsOf(ledger)...)
	isOwn = slices.ContainsFunc(topics, func(topic string) bool { return s.topics[topic] != nil })
	wasDropped := len(topics) == 0 && s.hasSurelyFed(name)
	// A table that is certainly left has a warning of its own, and cannot be built again.
	isLeft := s.reach.whyLeft(name, topics, "") != ""
	mayWarn := func() bool {
		return isUnusable && isOwn || s.isNotable(ledger, topics) || s.hasFormerTopics(name, ledger, topics) ||
			s.hasGap(name, &ledger) || s.hasGoneBack(name, ledger)
	}
	if !wasDropped && (isLeft || !mayWarn()) {
		return isOwn, nil
	}
	_, err = s.target(ctx, name)
	return isOwn, err
}

// isNotable reports whether a table has records of the task's topics, and either warnings, or a reason to get one.
func (s *sink) isNotable(ledger table.Ledger, topics []string) bool {
	hasWarnings := false
	for subject := range ledger.Warnings { // an accepted one that is shared would open every table
		hasWarnings = hasWarnings || !strings.HasPrefix(subject, subjectSharedGap) || s.isSharedAndShown(subject)
	}
	for _, name := range topics {
		if from := s.topics[name]; from != nil && (hasWarnings || from.gapCause != "") {
			return true
		}
	}
	for key, stored := range ledger.Offsets {
		name, _, _ := strings.Cut(key, "/")
		if now := s.topics[name]; now != nil && (now.ID != stored.TopicID || ledger.Upsert && stored.Former > 0) {
			return true
		}
	}
	for p, reading := range s.readings {
		if stored, ok := ledger.Offsets[offsetKey(p)]; ok && ledger.Upsert && stored.Reading != reading {
			return true
		}
	}
	return false
}

// hasFormerTopics reports whether a table that is still written has keyed rows of a topic that no longer leads to it.
func (s *sink) hasFormerTopics(name iceberg.Name, ledger table.Ledger, topics []string) bool {
	return ledger.Upsert && s.formerTopics(name, topics, &ledger) != nil && s.reach.whyLeft(name, topics, ledger.Routing) == ""
}

// searchSubject gives the ID of the warning that a search has failed.
const searchSubject = "idle tables"

// topicsOf names a topic once for each of its partitions.
func topicsOf(ledger table.Ledger) (topics []string) {
	for key := range ledger.Offsets {
		topic, _, _ := strings.Cut(key, "/")
		topics = append(topics, topic)
	}
	return topics
}

// idleWarnings says that openIdle, watchIdle or searchLeft has failed.
func (s *sink) idleWarnings() []string {
	id, isShown := s.warningID(searchSubject)
	failure := cmp.Or(s.idle.failure(), s.left.failure())
	if failure == nil || !isShown {
		return nil
	}
	return []string{fmt.Sprintf("the warnings of tables that no record has reached since the task started may be missing, such as of rows "+
		"from a former topic, or that a table is no longer written: %v. To look again, run `millstream connect stop %s` and "+
		"`millstream connect resume %[2]s`; to accept this, add %s to %s", failure, s.task.Connector, id, keyDismissed)}
}

// unwatchedSubject gives the ID of the warning that the sink cannot watch each idle table.
const unwatchedSubject = "unwatched tables"

func (s *sink) unwatchedWarnings() []string {
	id, isShown := s.warningID(unwatchedSubject)
	if !isShown || !s.idle.hasOverflowed && !s.hasShortHashes() {
		return nil
	}
	return []string{fmt.Sprintf("the sink writes too many tables to watch each idle one, so one that is dropped or changed may warn only "+
		"when it gets its next record: build each table again that you drop or change. To accept this, add %s to %s", id, keyDismissed)}
}

func compareNames(a, b iceberg.Name) int { return strings.Compare(a.String(), b.String()) }
