package transform

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// maxAliases bounds the transforms of a chain, and its predicates.
const maxAliases = 256

// maxWarnings bounds the warnings that wait for TakeWarnings.
const maxWarnings = 100

// The settings that accept warnings. They are not below transforms.ALIAS, since sources and sinks take any change there for a change of
// their rows.
const (
	// OptionalKey lists the fields that transforms name, and that no record needs to have.
	OptionalKey = "optional.fields"
	// UnmaskedKey lists the fields whose numbers may fit a pattern of MaskPattern.
	UnmaskedKey = "unmasked.fields"
	// RekeyedKey is "accept" if transforms may change what identifies a row.
	RekeyedKey = "rekeyed.rows"
)

// Chain is the ordered list of a connector's single message transforms (SMTs). It is used by one goroutine at a time. A nil Chain
// is empty.
type Chain struct {
	links     []link
	dropper   *link // of the last record that was dropped
	isCleanup bool  // see DroppedCleanup
	identity  identityWatch

	mu       sync.Mutex
	warnings map[string]bool // that TakeWarnings has not returned yet
}

type link struct {
	alias  string
	step   connect.Step
	when   test // nil: always
	negate bool
	warn   func(string)
	role   maskRole

	identity     identityRole
	dropsByName  bool      // see DroppedByName
	cleanedTopic string    // of the last delete event that EventRouter has dropped
	mentions     []mention // of Expr
	named        []namedField
	wanted       []*wantedField
	had          map[fieldInTopic][]string // the columns of the first captured row with that field

	// What the step does to the fields of values.
	moves          mover // nil unless it moves them
	assignments    []assignment
	masked         func(*connect.Record) *data.Value // the side in which MaskPattern decodes bytes, or nil
	isExpr, routes bool                              // routes: an expression chooses the topic
}

// NewChain reads the settings transforms, transforms.*, predicates, predicates.*, and those that accept warnings. kinds lists the
// types that transforms.ALIAS.type may name, such as BuiltIn. Problems have fully qualified keys; if there are any, the Chain is nil.
func NewChain(c connect.Config, kinds []connect.Transform) (*Chain, []connect.Problem) {
	tests, problems := newTests(c)
	names, more := aliases(c, "transforms")
	problems = append(problems, more...)
	chain, optional := &Chain{warnings: map[string]bool{}}, c.List(OptionalKey)
	chain.identity.isOff = c[RekeyedKey] == "accept"
	for _, alias := range names {
		prefix := "transforms." + alias + "."
		own := c.Below(prefix)
		if c[UnmaskedKey] != "" {
			own[UnmaskedKey] = c[UnmaskedKey]
		}
		l, more := newLink(own, kinds, tests)
		l.alias, l.warn = alias, func(warning string) { chain.warn("transform " + alias + ": " + warning) }
		l.identity.isSelective = l.when != nil && !testsTopic(c, own["predicate"])
		for _, f := range l.wanted {
			if f.isOptional = slices.Contains(optional, f.name); f.isOptional {
				f.state.Store(fieldKnown)
			}
		}
		chain.links = append(chain.links, l)
		problems = append(problems, below(prefix, more)...)
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return chain, nil
}

// Apply runs the transforms on a record, and reports whether to keep it. After an error, which names the alias, r is unchanged.
func (c *Chain) Apply(r *connect.Record) (keep bool, err error) {
	if c == nil || len(c.links) == 0 {
		return true, nil
	}
	before, columns := *r, newTracer(r)
	var keys keyWatch
	var missed []missedColumn
	c.identity.begin(r)
	for i := range c.links {
		l := &c.links[i]
		if l.when != nil && l.when(r) == l.negate {
			continue
		}
		l.noteFields(r, &before)
		topic, key, value, was := r.Topic, r.Key, r.Value, r.Value
		r.Warn = l.warn
		if l.masked != nil && len(columns.traces) > 0 {
			keep, err = columns.mask(l, r, &was)
		} else {
			keep, err = l.step(r)
		}
		r.Warn = before.Warn
		if err != nil {
			*r = before
			return false, fmt.Errorf("transform %s: %w", l.alias, err)
		}
		if l.isExpr {
			columns.warnOfMentions(was, l)
		}
		if !keep {
			c.dropper, c.isCleanup = l, l.isCleanup(before.Topic, value)
			return false, nil
		}
		missed = append(missed, l.missedColumns(value)...)
		for i := range missed {
			missed[i].follow(value, r.Value, l)
		}
		columns.follow(was, r.Value, l)
		keys.follow(l, &before, key, value, r)
		c.identity.follow(l, &before, topic, key, value, r)
	}
	keys.end(r)
	c.identity.end(&before, r)
	for _, m := range missed {
		m.end(r.Value, c.links)
	}
	columns.rewrite(r)
	return true, nil
}

// DroppedByName reports whether the last record that Apply has dropped was of a kind that Unwrap or EventRouter is set to drop, such as a
// deletion. Otherwise a filter has dropped it.
func (c *Chain) DroppedByName() bool { return c != nil && c.dropper != nil && c.dropper.dropsByName }

// DroppedCleanup reports whether the last record that Apply has dropped only removed rows of an outbox, whose events stay.
func (c *Chain) DroppedCleanup() bool { return c != nil && c.isCleanup }

// isCleanup takes a record that a link has dropped. EventRouter passes unwrapped rows on, but drops their tombstones, so a tombstone counts
// only in the topic of the last delete event. A selective predicate may give it the deletes of any table.
func (l *link) isCleanup(topic string, value data.Value) bool {
	if !l.identity.makesEvents || l.identity.isSelective {
		return false
	}
	if value.Tree == nil {
		return topic == l.cleanedTopic
	}
	envelope, _ := change.Of(value)
	if envelope.Op == change.OpDelete {
		l.cleanedTopic = topic
	}
	return envelope.Op == change.OpDelete || envelope.Op == change.OpTruncate
}

func (c *Chain) warn(warning string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.warnings) < maxWarnings {
		c.warnings[warning] = true
	}
}

// ReportTo makes the records of c count for the TakeWarnings and UnknownFields of another chain, and reports whether that has the same
// aliases; if not, it does nothing. So goroutines with a chain each can have one set of warnings. Call it before Apply.
func (c *Chain) ReportTo(other *Chain) bool {
	if !slices.EqualFunc(c.links, other.links, func(a, b link) bool { return a.alias == b.alias }) {
		return false
	}
	for i := range c.links {
		c.links[i].warn, c.links[i].wanted = other.links[i].warn, other.links[i].wanted
	}
	return true
}

// TakeWarnings returns what steps have reported to connect.Record.Warn since the last call. Any goroutine may call it.
func (c *Chain) TakeWarnings() []string {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	all := slices.Sorted(maps.Keys(c.warnings))
	clear(c.warnings)
	return all
}

// Keys describes the settings that the aliases in c accept below transforms.ALIAS and predicates.ALIAS, with fully qualified
// names.
func Keys(c connect.Config, kinds []connect.Transform) []connect.Key {
	var all []connect.Key
	add := func(prefix string, keys []connect.Key) {
		for _, k := range keys {
			k.Name = prefix + k.Name
			all = append(all, k)
		}
	}
	names, _ := aliases(c, "transforms") // NewChain reports the problems
	for _, alias := range names {
		prefix := "transforms." + alias + "."
		add(prefix, linkKeys)
		if kind, ok := find(kinds, c[prefix+"type"]); ok {
			add(prefix, kind.Keys)
		}
	}
	names, _ = aliases(c, "predicates")
	for _, alias := range names {
		prefix := "predicates." + alias + "."
		add(prefix, []connect.Key{predicateType})
		if kind, ok := findPredicate(c[prefix+"type"]); ok {
			add(prefix, kind.keys)
		}
	}
	return all
}

var linkKeys = []connect.Key{
	{Name: "type", Required: true, Doc: "the type of the single message transform (SMT), such as MaskField"},
	{Name: "predicate", Doc: "the alias of a predicate: only records that match it are transformed"},
	{Name: "negate", Type: connect.Bool, Default: "false", Doc: "transform the records that do not match the predicate"},
}

func newLink(c connect.Config, kinds []connect.Transform, tests map[string]test) (l link, problems []connect.Problem) {
	if c, problems = connect.Settle(linkKeys, c); c["type"] == "" {
		return l, problems
	}
	predicate := strings.TrimSpace(c["predicate"])
	when, known := tests[predicate]
	l.when, l.negate = when, c.Bool("negate")
	switch {
	case predicate != "" && !known:
		problems = append(problems, connect.Problemf("predicate", "names none of the aliases in the setting predicates")...)
	case predicate == "" && l.negate:
		problems = append(problems, connect.Problemf("negate", "negates a predicate, but there is none: set predicate beside it")...)
	}
	kind, ok := find(kinds, c["type"])
	if !ok {
		return l, append(problems, unknownKind(kinds, c["type"])...)
	}
	c, more := connect.Settle(kind.Keys, c)
	if len(more) == 0 {
		l.step, more = kind.New(c)
	}
	if len(more) == 0 {
		c = trimmed(kind.Keys, c)
		l.moves, l.assignments = moverOf(kind.Name, c), assignmentsOf(kind.Name, c)
		if side := maskedSide(kind.Name); side != nil && !masksEverything(c) {
			l.masked = side
		}
		l.role, l.named = maskRoleOf(kind.Name, c), namedFieldsOf(kind.Name, c, l.assignments)
		l.identity = identityRoleOf(kind.Name, c)
		l.wanted, l.had = wantedFieldsOf(kind.Name, c), map[fieldInTopic][]string{}
		l.isExpr, l.routes = kind.Name == exprName, c["topic"] != ""
		l.dropsByName = kind.Name == unwrap.Name && !dropsDeletionsUnasked(c) || kind.Name == eventRouter.Name
		if l.isExpr {
			l.mentions = mentionsOf(c)
		}
	}
	return l, append(problems, more...)
}

func find(kinds []connect.Transform, name string) (connect.Transform, bool) {
	name = strings.TrimSpace(name)
	for _, k := range slices.Backward(kinds) {
		if k.Name == name || slices.Contains(k.Aliases, name) {
			return k, true
		}
	}
	return connect.Transform{}, false
}

func unknownKind(kinds []connect.Transform, name string) []connect.Problem {
	if strings.TrimSpace(name) == exprName {
		return connect.Problemf("type", "Expr is not linked into this program: add expression.Expr() to worker.Config.Transforms")
	}
	if advice := instead[strings.TrimSpace(name)]; advice != "" {
		return connect.Problemf("type", "is not supported: %s", advice)
	}
	var names []string
	for _, k := range kinds {
		short, _, _ := strings.Cut(k.Name, "$")
		names = append(names, short)
	}
	slices.Sort(names)
	known := strings.Join(slices.Compact(names), ", ")
	if strings.Contains(name, ".") {
		known += ". Java classes are not loaded: write it with Expr, in SQL, or in Go as a connect.Transform"
	}
	return connect.Problemf("type", "names no transform of this program, which has %s", known)
}

// aliases reads the setting transforms or predicates.
func aliases(c connect.Config, key string) (names []string, problems []connect.Problem) {
	listed := c.List(key)
	if len(listed) > maxAliases {
		return nil, connect.Problemf(key, "takes at most %d aliases", maxAliases)
	}
	for _, alias := range listed {
		if slices.Contains(names, alias) {
			problems = connect.Problemf(key, "has the alias %q twice: give each a name of its own", alias)
			continue
		}
		names = append(names, alias)
	}
	return names, problems
}

func below(prefix string, problems []connect.Problem) []connect.Problem {
	for i := range problems {
		problems[i].Key = prefix + problems[i].Key
	}
	return problems
}
