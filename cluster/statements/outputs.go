package statements

import (
	"github.com/millstream-io/millstream/topology/sql"
)

// Output is a topic that queries write.
type Output struct {
	Table  bool
	Reader *sql.RecordReader
	Err    error // why this node has no Reader
}

// outputs is computed once per catalog.
type outputs struct {
	of      *catalog
	byTopic map[string]*Output
}

// OutputOf describes a topic that a query writes or has created, and returns nil for any other. A declaration over a topic that
// other clients write does not count, because it may name only some fields. It does not block. It is not a method, because
// Engine's methods are public API.
func OutputOf(e *Engine, topic string) *Output {
	c, _ := e.catalog()
	all := e.outputs.Load()
	if all == nil || all.of != c {
		all = &outputs{of: c, byTopic: map[string]*Output{}}
		add := func(s sql.Source) {
			r := &Output{Table: s.Table}
			r.Reader, r.Err = sql.NewRecordReader(s, e.formats)
			all.byTopic[s.Topic] = r
		}
		for _, s := range c.sources {
			if s.Derived && !s.plainView() || s.OwnsTopic && hasFineKey(s.Source) { // the fields of such keys do not identify rows
				add(s.Source)
			}
		}
		for _, q := range c.live(anyQuery) {
			if all.byTopic[q.Sink.Topic] == nil {
				add(q.Sink)
			}
		}
		e.outputs.Store(all)
	}
	return all.byTopic[topic]
}
