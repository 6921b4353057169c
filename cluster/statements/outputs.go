package statements

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Output is a topic that queries write.
type Output struct {
	Table  bool
	Reader *sql.RecordReader
	Err    error // why this node has no Reader
	// Covers reports whether the columns hold all fields of a value that Reader has read. It is set only for declared columns, since
	// other producers may write their topic too.
	Covers func(value []byte) bool
	// Rounds reports whether Reader rounds a decimal of a record in a way that Covers does not see. It too is only for declared columns.
	Rounds func(key, value []byte) bool
	// Vacated means that SQL has written the topic, and no longer describes it. Only OwnTopicOf sets it, and then nothing else.
	Vacated bool
}

// outputs is computed once per catalog.
type outputs struct {
	of      *catalog
	byTopic map[string]*Output
	owned   map[string]*Output // the topics that CREATE TABLE or CREATE STREAM has made without a KAFKA_TOPIC
	vacated map[string]bool    // by topic ID
}

// OutputOf describes a topic that a query writes or has created, and returns nil for any other. A declaration over a topic that
// other clients write does not count, because it may name only some fields. It does not block. It is not a method, because
// Engine's methods are public API.
func OutputOf(e *Engine, topic string) *Output { return e.currentOutputs().byTopic[topic] }

// OwnTopicOf is OutputOf, but also describes the topic that a table or a stream has made for itself.
//
// Unstable: it is for the node.
func OwnTopicOf(e *Engine, topic string) *Output {
	all := e.currentOutputs()
	r := cmp.Or(all.byTopic[topic], all.owned[topic])
	if r == nil && len(all.vacated) > 0 && all.vacated[e.topicID(topic)] {
		return &Output{Vacated: true}
	}
	return r
}

func (e *Engine) currentOutputs() *outputs {
	c, _ := e.catalog()
	all := e.outputs.Load()
	if all == nil || all.of != c {
		all = &outputs{of: c, byTopic: map[string]*Output{}, owned: map[string]*Output{}, vacated: map[string]bool{}}
		for _, id := range c.vacated {
			all.vacated[id] = true
		}
		add := func(to map[string]*Output, s sql.Source, isDeclared bool) {
			if to[s.Topic] != nil {
				return
			}
			r := &Output{Table: s.Table}
			if r.Reader, r.Err = sql.NewRecordReader(s, e.formats); isDeclared {
				r.Covers, r.Rounds = mutation.FieldCheck(s, e.formats), mutation.RoundingCheck(s, e.formats)
			}
			to[s.Topic] = r
		}
		// Several sources may have one topic. Those that a query writes come first.
		var inserts []*query // and the queries that are about to replace others
		for _, q := range c.live(anyQuery) {
			if s := c.sources[fold(q.Sink.Name)]; s != nil && s.isOutput() && s.Topic == q.Sink.Topic {
				add(all.byTopic, s.Source, !s.Derived)
			} else {
				inserts = append(inserts, q)
			}
		}
		for _, q := range inserts {
			add(all.byTopic, q.Sink, true)
		}
		for _, s := range c.allSources() {
			if s.isOutput() {
				add(all.byTopic, s.Source, !s.Derived)
			} else if s.hasOwnTopic() {
				add(all.owned, s.Source, true)
			} else if len(all.vacated) > 0 && s.hasTypedRecords() && e.mayWrite(s) {
				delete(all.vacated, e.topicID(s.Topic))
			}
		}
		e.outputs.Store(all)
	}
	return all
}

// isOutput reports whether OutputOf describes a source even without a query. The fields of a fine key do not identify rows.
func (s *source) isOutput() bool { return s.isResult() || s.OwnsTopic && hasFineKey(s.Source) }

// hasOwnTopic reports whether a declaration has made its topic for itself, or has taken a vacated one. Release 0.3.0 has not stored that
// for the dialect ksql. For its entries, which are older than any sink that asks, it counts that the statement would have made the topic,
// unless its owner could use that to change what the sinks of other users read.
func (s *source) hasOwnTopic() bool {
	switch {
	case s.Derived || s.plainView():
		return false
	case s.OwnsTopic:
		return true
	case s.ValueFormat == sqlsource.DebeziumFormat: // its reader cannot tell a deletion from a row
		return false
	case s.MadeTopic != nil:
		return *s.MadeTopic
	case !strings.EqualFold(s.Topic, s.Name) || !s.owner.Super && s.owner != (definition.Owner{}):
		return false
	}
	all, _ := syntax.Parse(s.Statement) // one of another dialect may fail, and does not count
	for _, statement := range all {
		if c, ok := statement.(*syntax.Create); ok {
			_, sized := written(c, "PARTITIONS")
			return sized && namesNoTopic(c)
		}
	}
	return false
}

// keepsOwnTopic reports whether a declaration follows one that has made its topic, which may be of the last run of a file. old may be nil.
func (b *binder) keepsOwnTopic(s sql.Source, old *source) bool {
	if b.before != nil {
		old = b.before.sources[fold(s.Name)]
	}
	return old != nil && old.Topic == s.Topic && old.hasOwnTopic()
}
