package statements

import (
	"slices"
	"sync"
	"sync/atomic"
)

// lineage says which queries feed which topics in one catalog. It is safe for concurrent use.
type lineage struct {
	of      *catalog
	writers map[string][]*query // by topic
	sources map[string]*source  // by topic; a materialized view, if there is one

	captured   map[string][]*source // the declarations in the format DEBEZIUM, by topic
	left       map[string]leftTopic
	successors map[string]*query // by the topics that they no longer write
	changes    sync.Map          // see outdated
	sampled    sync.Map          // the end offsets at which a *source was last compared with its records
	gone       sync.Map          // see goneColumn

	flushes     sync.Map // *sharedFlush, by flushScope.key
	flushScopes atomic.Int64
}

// lineage returns that of the newest catalog. recent, which may be nil, saves reading the metadata if it is that catalog.
func (e *Engine) lineage(recent *catalog) *lineage {
	l := e.lineages.Load()
	if l != nil && l.of == recent {
		return l
	}
	if c, _ := e.catalog(); l == nil || l.of != c {
		l = newLineage(c)
		e.lineages.Store(l)
	}
	return l
}

func newLineage(c *catalog) *lineage {
	l := &lineage{of: c, writers: map[string][]*query{}, sources: map[string]*source{}}
	l.captured, l.successors = map[string][]*source{}, map[string]*query{}
	for _, q := range c.live(anyQuery) {
		l.writers[q.Sink.Topic] = append(l.writers[q.Sink.Topic], q)
	}
	l.left = map[string]leftTopic{}
	for _, t := range c.left {
		if c.topicOf(t.Of) != t.Name && len(l.writers[t.Name]) == 0 { // otherwise the name has not moved yet
			l.left[t.Name], l.successors[t.Name] = t, c.producerOf(t.Of)
		}
	}
	for _, s := range c.allSources() {
		if isCaptured(s.Source) {
			l.captured[s.Topic] = append(l.captured[s.Topic], s)
		}
		if !s.plainView() && (l.sources[s.Topic] == nil || s.materialized()) {
			l.sources[s.Topic] = s
		}
	}
	return l
}

// upstream lists some topics and all that feed them, the nearest first. writers gives the queries of a topic.
func upstream(topics []string, writers func(topic string) []*query) (all []string) {
	seen := map[string]bool{}
	for next := slices.Clip(topics); len(next) > 0; next = next[1:] {
		if topic := next[0]; !seen[topic] {
			seen[topic], all = true, append(all, topic)
			for _, q := range writers(topic) {
				next = append(next, q.topics()...)
			}
		}
	}
	return all
}

func (l *lineage) currentWriters(topic string) []*query { return l.writers[topic] }

// comingWriters is currentWriters, but a query that is being replaced gives way to its replacement.
func (l *lineage) comingWriters(topic string) []*query {
	all := slices.Clone(l.writers[topic])
	if q := l.successors[topic]; q != nil && len(all) == 0 && l.sources[topic] == nil { // its readers are about to be built again
		all = append(all, q)
	}
	for i, q := range all {
		for _, other := range l.of.queries {
			if other.Beside && q.makes(other.Sink.Name) {
				all[i] = other
			}
		}
	}
	return all
}

// terminated reports whether a topic is that of a materialized view without a query.
func (l *lineage) terminated(topic string) bool {
	s := l.sources[topic]
	return s != nil && s.materialized() && len(l.writers[topic]) == 0
}
