package statements

// After a RENAME, a name no longer tells its topic. Mirrors copy topics and not the catalog, so a statement that declares the name at
// a second site must have the topic:
//
//	CREATE TABLE orders (…); ALTER TABLE orders RENAME TO old; CREATE TABLE orders (…)
//
//	CREATE TABLE old (…) WITH (KAFKA_TOPIC = 'orders', PARTITIONS = 1)
//	CREATE TABLE orders (…) WITH (KAFKA_TOPIC = 'orders-2', PARTITIONS = 1)
//
// Without it, that site gets a new topic or one with a numbered topic beside it, and warns (warnOfCopies). It could not notice that two
// names were swapped, so this site refuses that (needOwnTopic).

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// parseCreate parses a stored CREATE STREAM or CREATE TABLE of either dialect, or returns nil.
func parseCreate(text string) *syntax.Create {
	for _, dialect := range []syntax.Dialect{syntax.Postgres, syntax.KSQL} {
		if all, _ := syntax.ParseDialect(text, dialect); len(all) == 1 {
			c, _ := all[0].(*syntax.Create)
			return c
		}
	}
	return nil
}

// statementWithTopic returns the statement of a source, with its topic if that cannot be told from its name.
func (s *source) statementWithTopic() string {
	if s.Derived || !s.relabelled() || s.Topic == s.fullName() {
		return s.Statement
	}
	c := parseCreate(s.Statement)
	if c == nil {
		return s.Statement
	}
	if _, named := written(c, "KAFKA_TOPIC"); named {
		return s.Statement
	}
	with := "KAFKA_TOPIC = " + syntax.QuoteString(s.Topic)
	if _, sized := written(c, "PARTITIONS"); !sized {
		with += fmt.Sprintf(", PARTITIONS = %d", s.Partitions)
	}
	if len(c.With) == 0 {
		return s.Statement + " WITH (" + with + ")"
	}
	first := c.With[0].Name.Pos.Offset
	return s.Statement[:first] + with + ", " + s.Statement[first:]
}

// needOwnTopic refuses a renamed declaration whose statement would read another existing topic if it were run at a second site.
func (b *binder) needOwnTopic(s *source) error {
	name := s.fullName()
	if s.Derived || s.View != nil || s.Topic == name || isBeside(s.Topic, name) || b.partitions(name) == 0 {
		return nil
	}
	if c := parseCreate(s.Statement); c != nil && !s.Inferred {
		if _, named := written(c, "KAFKA_TOPIC"); named {
			return nil
		}
	}
	return withState(notSupported, fault.New(fault.PolicyViolation, "%s would have the rows of topic %s, but at a second site its statement "+
		"would read topic %s", syntax.QuoteName(name), s.Topic, name).WithHint("first DROP what has topic %s, with DELETE TOPIC; or declare "+
		"this one with CREATE OR REPLACE … WITH (KAFKA_TOPIC = %s), and keep that in your scripts", name, syntax.QuoteString(s.Topic)))
}

// maxWarnedCopies is how many topics a warning of warnOfCopies names.
const maxWarnedCopies = 5

// declaringTime is how long after a promotion the other site's statements are expected. Later, an undeclared copy is an ordinary topic.
const declaringTime = 24 * time.Hour

// warnOfCopies warns if a new declaration names no topic, and a mirror has copied another one that may have its rows after a RENAME. That
// is one beside its name. If the declaration gets an empty topic, it is any that is not declared yet.
func (b *binder) warnOfCopies(c *syntax.Create, s sql.Source) {
	if _, named := written(c, "KAFKA_TOPIC"); named {
		return
	}
	name := b.step.name.full()
	copied := b.copies()
	isRecent := func(topic string) bool {
		p := copied[topic].Promotion
		return p == nil || b.ports.Now().Sub(time.UnixMilli(p.TimeMs)) < declaringTime
	}
	var beside, others []string
	for _, topic := range slices.Sorted(maps.Keys(copied)) {
		switch {
		case topic == s.Topic || b.draft.over(topic) != nil || !b.may(access.Describe, topicNamed(topic)):
		case isBeside(topic, name):
			beside = append(beside, topic)
		case len(b.step.topics) > 0 && usable(topic) == nil && !strings.HasPrefix(topic, "sql-") && isRecent(topic):
			others = append(others, topic)
		}
	}
	for _, topic := range beside {
		b.remark(warningPrefix+"%s gets topic %s, but after a RENAME at the other site its rows may be in the copied topic %s; "+
			"if so, DROP it, and declare it with KAFKA_TOPIC = %s", syntax.QuoteName(name), s.Topic, topic, syntax.QuoteString(topic))
	}
	if more := len(others) - maxWarnedCopies; more > 0 {
		others = append(others[:maxWarnedCopies], fmt.Sprintf("and %d more", more))
	}
	if len(beside) == 0 && len(others) > 0 {
		b.remark(warningPrefix+"%s gets a new, empty topic; if it was renamed at the other site, its rows are in the copied topic of its "+
			"first name (%s), so DROP it, and declare it with that as KAFKA_TOPIC", syntax.QuoteName(name), strings.Join(others, ", "))
	}
}
