package statements

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The layout of the catalog in the metadata: a head, one definition per source, one per query, and one per schema.
const (
	definitionKind = "sql"
	bodyVersion    = 1
	// revisedVersion marks a query with a revision or settings, which 0.2.0 would run differently.
	revisedVersion = 2
	// plannedVersion marks what needs the relational planner, and an earlier build would misread.
	plannedVersion = 3
	headName       = "head"
)

// body is the JSON of a definition. It has Source, Query, Schema, or the fields of the head.
type body struct {
	Version int         `json:"version"`
	Given   uint64      `json:"given,omitempty"`
	File    string      `json:"file,omitempty"`
	Left    []leftTopic `json:"left,omitempty"` // 0.3.0 ignores it
	// LeftKnown means that Left is complete. Release 0.3.0 drops both whenever it changes the catalog.
	LeftKnown bool       `json:"left_known,omitempty"`
	Source    *source    `json:"source,omitempty"`
	Query     *query     `json:"query,omitempty"`
	Schema    *namespace `json:"schema,omitempty"`
	// Vacated has the IDs of the topics that SQL has written, and whose sources are gone; see vacated_topics.go. Release 0.3.0 drops it.
	Vacated []string `json:"vacated,omitempty"`
}

// source is a stream, a table or a view of the catalog. It is immutable.
type source struct {
	sql.Source
	Statement string `json:"statement"`
	Derived   bool   `json:"derived,omitempty"`  // Statement has a query
	Inferred  bool   `json:"inferred,omitempty"` // it was declared by its first use
	View      *view  `json:"view,omitempty"`
	OwnsTopic bool   `json:"owns_topic,omitempty"` // PostgreSQL's CREATE TABLE has created the topic, so its DROP TABLE deletes it
	// MadeTopic says whether a declaration without KAFKA_TOPIC has created the topic, in any dialect, or succeeds a source that has.
	// It is nil if 0.3.0 has stored it.
	MadeTopic *bool `json:"made_topic,omitempty"`

	Constraints *mutation.Constraints `json:"constraints,omitempty"`
	Label       label                 `json:"label,omitzero"`
	// Dropped lists the columns that CREATE OR REPLACE has left out, whose values the records may still have. Release 0.3.0 ignores it.
	Dropped []string `json:"dropped,omitempty"`
	// DroppedTypes has their last types, by folded name.
	DroppedTypes map[string]row.Type `json:"dropped_types,omitempty"`
	// DroppedKnown means that Dropped goes back to a time when the topic was empty. Release 0.3.0 drops all three when it stores the source.
	DroppedKnown bool `json:"dropped_known,omitempty"`

	// These are for a captured table. Release 0.3.0 ignores them.
	Origin  tableName `json:"origin,omitzero"`
	Shape   string    `json:"shape,omitempty"`   // of the table when it was last compared with Columns
	Differs string    `json:"differs,omitempty"` // why Columns has not followed it; it completes "its declaration …"
	MySQL   bool      `json:"mysql,omitempty"`
	Seen    seenTypes `json:"seen,omitzero"`   // nil: it was never compared
	Doubts  doubts    `json:"doubts,omitzero"` // nil: no connector has described the table
	// SchemaDoubts come from the schema of its records, while Doubts is nil.
	SchemaDoubts doubts `json:"schema_doubts,omitempty"`
	// Absent has the listed columns that the table lacks: true if it had them at an earlier comparison.
	Absent map[string]bool `json:"absent,omitempty"`
	// Sparse means that a user has accepted that its unwrapped rows omit null fields.
	Sparse bool `json:"sparse,omitempty"`
	// Terminated is for a source that was computed from captured tables.
	Terminated terminated `json:"terminated,omitzero"`
	// ConfirmedFor is the changelog whose application has named the format of a table of actors' states, or zero.
	ConfirmedFor record.TopicID `json:"confirmed_for,omitzero"`

	owner definition.Owner
}

// recipe is everything that a query's graph is compiled from.
type recipe struct {
	Statement string       `json:"statement"`
	App       string       `json:"app"`
	Latest    bool         `json:"latest,omitempty"`
	Inputs    []sql.Source `json:"inputs"`             // all sources that Statement names, as they were at its creation
	Topic     string       `json:"topic,omitempty"`    // the output topic, which overrides the one in Statement
	Revision  int          `json:"revision,omitempty"` // see sql.Options
	Settings  settings     `json:"settings,omitzero"`

	Planner int            `json:"planner,omitempty"` // relationalPlanner, or 0 for that of 0.2.0, which compiles Statement
	Dialect syntax.Dialect `json:"dialect,omitempty"` // with the relational planner
	Plan    []byte         `json:"plan,omitempty"`    // of the relational planner: deflated JSON

	SinkPartitions int            `json:"sink_partitions,omitempty"` // see dataflow.Options
	Times          expr.Precision `json:"times,omitempty"`           // of Plan
}

// query is a persistent query of the catalog. It is immutable.
type query struct {
	ID string `json:"id"`
	recipe
	Reads []string   `json:"reads"` // names of Inputs
	Sink  sql.Source `json:"sink"`
	Named string     `json:"named,omitempty"` // the topic that Statement names; "": it inserts into a source of another statement
	State string     `json:"state"`           // sql.Plan.State

	Views        map[string]string         `json:"views,omitempty"`        // the plain views that Plan includes: their digests, by name
	Materialized bool                      `json:"materialized,omitempty"` // Sink is a materialized view
	Filling      bool                      `json:"filling,omitempty"`      // that view has not caught up since it was created
	TopicIDs     map[string]record.TopicID `json:"topic_ids,omitempty"`    // of the view's inputs and output when it caught up

	Beside bool   `json:"beside,omitempty"` // it replaces the query of Sink once it has caught up
	Paused string `json:"paused,omitempty"` // the reason
	Failed string `json:"failed,omitempty"` // the first expression that has failed and given NULL; 0.3.0 ignores it
	// Misread has the warnings of pgtext.Misreading for the records that it has read. Release 0.3.0 ignores it.
	Misread []string `json:"misread,omitempty"`

	Takeover *takeover `json:"takeover,omitempty"` // its topic may still have rows of the query that it replaces
	Trails   bool      `json:"trails,omitempty"`   // it has not caught up since a takeover upstream
	Rebuilt  bool      `json:"rebuilt,omitempty"`  // no statement has started it
	Stuck    string    `json:"stuck,omitempty"`    // why it is outdated and cannot be built again
	Caveat   string    `json:"caveat,omitempty"`   // a warning of that rebuild, which no user has seen
	Replayed bool      `json:"replayed,omitempty"` // it has looked rows up during a takeover upstream

	TruncatedMs int64 `json:"truncated_ms,omitempty"` // the last truncation of an input that needs no rebuild; see superseded.go

	PromotedMs int64 `json:"promoted_ms,omitempty"` // identifies the promoted copy that it was created into; see mirrored_queries.go
	// Inexact says how its result may be wrong, if it has resumed a query of another cluster that may not fit it. RESUME clears it.
	Inexact string `json:"inexact,omitempty"`

	// Trimmed lists the topics of a view's tables that have lost records before it read them; see trimmed_tables.go.
	Trimmed []string `json:"trimmed,omitempty"`
	// Starts has, by topic and partition, the start offsets that were last judged.
	Starts map[string][]record.Offset `json:"starts,omitempty"`

	// TableIDs identifies the topics of its tables when it first read them; see recreated_tables.go.
	TableIDs map[string]record.TopicID `json:"table_ids,omitempty"`
	// Cleaned has broker.Removals.Cleaned of its tables at its creation, by topic and partition; see missed_deletes.go.
	Cleaned map[string][]uint64 `json:"cleaned,omitempty"`

	Misfits map[string]sqlsource.Misfits `json:"misfits,omitempty"` // by topic; see shareMisfits

	// Ended marks a terminated query whose state is still to be deleted. It has only ID, App and Superseded.
	Ended      bool `json:"ended,omitempty"`
	Superseded bool `json:"superseded,omitempty"` // an automatic rebuild has ended it

	owner definition.Owner
}

// catalog is all streams, tables and queries. A catalog that was read is immutable: a statement changes a draft.
type catalog struct {
	given     uint64                // the highest query number assigned
	file      string                // hash of the headless file that changed the catalog last
	left      []leftTopic           // the oldest first; drafts share it
	leftKnown bool                  // see findLeft
	vacated   []string              // topic IDs, the oldest first; drafts share it
	sources   map[string]*source    // by folded name
	queries   map[string]*query     // by application
	schemas   map[string]*namespace // by folded name; drafts share it
	keys      map[string]string     // of relabelled sources, by full name, both folded; drafts share it, and it may have former names

	stored  map[string]definition.Definition // the definitions that it was read from, by name
	foreign []string                         // names of those that this build cannot read
	feeds   map[string][]string              // by topic: the inputNames of the stored queries that write it
}

func readCatalog(all []definition.Definition) *catalog {
	c := &catalog{sources: map[string]*source{}, queries: map[string]*query{}, stored: map[string]definition.Definition{}}
	c.feeds, c.leftKnown = map[string][]string{}, true // unless there is a head
	c.schemas, c.keys = map[string]*namespace{}, map[string]string{}
	for _, d := range all {
		c.stored[d.Name] = d
		var b body
		switch err := json.Unmarshal(d.Body, &b); {
		case err != nil || b.Version < bodyVersion || b.Version > plannedVersion:
			c.foreign = append(c.foreign, d.Name)
		case b.Source != nil:
			b.Source.owner = d.Owner
			if c.sources[fold(b.Source.Name)] = b.Source; b.Source.relabelled() {
				c.keys[fold(b.Source.fullName())] = fold(b.Source.Name)
			}
		case b.Schema != nil:
			b.Schema.owner = d.Owner
			c.schemas[fold(b.Schema.Name)] = b.Schema
		case b.Query != nil:
			b.Query.owner = d.Owner
			c.queries[b.Query.App] = b.Query
			c.feeds[b.Query.Sink.Topic] = append(c.feeds[b.Query.Sink.Topic], b.Query.inputNames()...)
		default:
			c.given, c.file, c.left, c.leftKnown, c.vacated = b.Given, b.File, b.Left, b.LeftKnown, b.Vacated
		}
	}
	return c
}

// unreadable returns an error if part of the catalog is not understood, in which case it must not be changed.
func (c *catalog) unreadable() error {
	if len(c.foreign) == 0 {
		return nil
	}
	return fault.New(fault.UnsupportedVersion, "%d definitions of SQL were written by a later build, and this node reads up to version %d",
		len(c.foreign), plannedVersion).WithHint("use another node, or upgrade this one")
}

func (c *catalog) draft() *catalog {
	d := *c
	d.sources, d.queries = maps.Clone(c.sources), maps.Clone(c.queries)
	return &d
}

// changes returns the changes from the original catalog to its draft c. It is empty if they are equal.
func (c *catalog) changes(from *catalog) ([]definition.Change, error) {
	var all []definition.Change
	put := func(name string, b *body, owner definition.Owner) {
		was := from.stored[name]
		change := definition.Change{Definition: definition.Definition{Kind: definitionKind, Name: name}, Drop: b == nil, Expect: was.Version}
		if b != nil {
			b.Version = b.oldestVersion()
			change.Body, change.Owner = encode(b), owner
		}
		if name == headName || !bytes.Equal(change.Body, was.Body) || owner != was.Owner {
			all = append(all, change)
		}
	}
	for _, key := range differing(from.sources, c.sources) {
		if s := c.sources[key]; s != nil {
			put(sourceDefinition(key), &body{Source: s}, s.owner)
		} else {
			put(sourceDefinition(key), nil, definition.Owner{})
		}
	}
	for _, app := range differing(from.queries, c.queries) {
		if q := c.queries[app]; q != nil {
			put("query/"+app, &body{Query: q}, q.owner)
		} else {
			put("query/"+app, nil, definition.Owner{})
		}
	}
	for _, key := range differing(from.schemas, c.schemas) {
		if s := c.schemas[key]; s != nil {
			put(schemaDefinition(key), &body{Schema: s}, s.owner)
		} else {
			put(schemaDefinition(key), nil, definition.Owner{})
		}
	}
	if len(all) == 0 && slices.Equal(c.left, from.left) {
		return nil, nil
	}
	for _, change := range all {
		if len(change.Body) > definition.MaxBytes {
			return nil, fault.New(fault.PolicyViolation, "with the columns that it names the statement takes %d bytes, and %d can be stored",
				len(change.Body), definition.MaxBytes).WithHint("split it, or declare only the columns that are needed")
		}
	}
	put(headName, &body{Given: c.given, File: c.file, Left: c.left, LeftKnown: c.leftKnown, Vacated: c.vacated}, definition.Owner{})
	return all, c.unreadable()
}

// encode does not escape < and >, which are frequent in statements.
func encode(b *body) []byte {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(b) // strings, numbers and lists of them
	return bytes.TrimSpace(text.Bytes())
}

// differing lists the keys whose values differ between two maps.
func differing[V any](a, b map[string]*V) []string {
	var keys []string
	for key, v := range a {
		if b[key] != v {
			keys = append(keys, key)
		}
	}
	for key := range b {
		if a[key] == nil {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// sourceDefinition returns a hash, because a quoted name may be any text.
func sourceDefinition(folded string) string {
	return fmt.Sprintf("source/%.16x", sha256.Sum256([]byte(folded)))
}

// fold returns the same key for all names that are equal under strings.EqualFold.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		least := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			least = min(least, other)
		}
		return least
	}, name)
}

// source returns the source with a key, or nil.
func (c *catalog) source(n syntax.Name) *source {
	if s := c.sources[fold(n.Text)]; s != nil && n.Matches(s.Name) {
		return s
	}
	return nil
}

func (c *catalog) allSources() []*source {
	return slices.SortedFunc(maps.Values(c.sources), func(a, b *source) int { return strings.Compare(a.Name, b.Name) })
}

// live lists the queries that have not ended and that pass a test, by ID.
func (c *catalog) live(test func(*query) bool) []*query {
	var all []*query
	for _, q := range c.queries {
		if !q.Ended && test(q) {
			all = append(all, q)
		}
	}
	slices.SortFunc(all, func(a, b *query) int { return strings.Compare(a.ID, b.ID) })
	return all
}

func anyQuery(*query) bool { return true }

// producersOf lists the query that produces a source, and the one that is about to replace it.
func (c *catalog) producersOf(name string) []*query {
	return c.live(func(q *query) bool { return q.makes(name) })
}

// producerOf returns the query that produces a source, or nil.
func (c *catalog) producerOf(name string) *query {
	for _, q := range c.producersOf(name) {
		if !q.Beside {
			return q
		}
	}
	return nil
}

// users lists the other queries that read or write a source.
func (c *catalog) users(name string) []*query {
	return c.live(func(q *query) bool { return !q.makes(name) && (q.reads(name) || q.writes(name) || q.Views[name] != "") })
}

func (q *query) writes(name string) bool { return strings.EqualFold(q.Sink.Name, name) }
func (q *query) makes(name string) bool  { return q.Named != "" && q.writes(name) }
func (q *query) reads(name string) bool {
	return slices.ContainsFunc(q.Reads, func(r string) bool { return strings.EqualFold(r, name) })
}

// inputNames lists the sources and plain views that the query reads.
func (q *query) inputNames() []string {
	return slices.Concat(q.Reads, slices.Sorted(maps.Keys(q.Views)))
}

// topics lists the query's input topics.
func (q *query) topics() []string {
	var all []string
	for _, s := range q.Inputs {
		if q.reads(s.Name) {
			all = append(all, s.Topic)
		}
	}
	return all
}

// made returns the source that a CREATE … AS query produces.
func (q *query) made() *source {
	s := &source{Source: q.Sink, Statement: q.Statement, Derived: true, owner: q.owner}
	if q.Materialized {
		s.View = &view{Materialized: true, Reads: q.inputNames()}
	}
	return s
}

func (c *catalog) end(q *query) { c.endFor(q, false) }

func (c *catalog) endFor(q *query, rebuild bool) {
	c.queries[q.App] = &query{ID: q.ID, recipe: recipe{App: q.App}, Ended: true, Superseded: rebuild}
}

func (c *catalog) pause(q *query, why string) {
	paused := *q
	paused.Paused = why
	c.queries[q.App] = &paused
}

// promote moves a source's name to a query that has caught up, and terminates the previous query.
func (c *catalog) promote(q *query, topicIDs map[string]record.TopicID) {
	if old := c.producerOf(q.Sink.Name); old != nil && old != q {
		c.endFor(old, q.Rebuilt)
	}
	promoted := *q
	promoted.Takeover, promoted.Trails = nil, false
	promoted.Beside, promoted.Filling, promoted.TopicIDs = false, false, topicIDs
	c.queries[q.App] = &promoted
	c.redefine(q.made())
}

// leadsTo reports whether the catalog's queries carry records from one topic to another, which may be the same.
func (c *catalog) leadsTo(from, to string) bool {
	next := map[string][]string{}
	for _, q := range c.live(anyQuery) {
		for _, topic := range q.topics() {
			next[topic] = append(next[topic], q.Sink.Topic)
		}
	}
	for reached := []string{from}; len(reached) > 0; reached = reached[1:] {
		if reached[0] == to {
			return true
		}
		reached = append(reached, next[reached[0]]...)
		delete(next, reached[0])
	}
	return false
}
