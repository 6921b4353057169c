package statements

// After a RENAME, a name no longer tells its topic. Mirrors copy topics and not the catalog, so a statement that declares the name at
// a second site must have the topic:
//
//	CREATE TABLE orders (…); ALTER TABLE orders RENAME TO old; CREATE TABLE orders (…)
//
//	CREATE TABLE old (…) WITH (KAFKA_TOPIC = 'orders', PARTITIONS = 1)
//	CREATE TABLE orders (…) WITH (KAFKA_TOPIC = 'orders-2', PARTITIONS = 1)
//
// Without it, that site gets a new topic (warnOfCopies), or after a swap of names the rows of another table. It cannot tell a swap from
// an ordinary declaration, so both sites warn (tellOfKeptTopic, tellOfAdoptedTopic).

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/access"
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

// tellOfKeptTopic follows a RENAME. It warns if the new name is that of another topic.
func (b *binder) tellOfKeptTopic(s *source) {
	switch name := s.fullName(); {
	case s.statementWithTopic() == s.Statement:
	case b.may(access.Describe, topicNamed(name)) && b.partitions(name) > 0:
		b.remark(warningPrefix+"%s now has the rows of topic %s, and not those of topic %s; a script that declares it, as at a second site, "+
			"needs KAFKA_TOPIC = %s", syntax.QuoteName(name), s.Topic, name, syntax.QuoteString(s.Topic))
	default:
		b.remark("its topic is still %s; a script that declares it over that topic, as at a second site, needs KAFKA_TOPIC", s.Topic)
	}
}

// tellOfAdoptedTopic is for a new declaration that names no topic, and finds one with its name.
func (b *binder) tellOfAdoptedTopic(s sql.Source) {
	text := fmt.Sprintf("topic %s was there already: its records are the rows of %s, and DROP leaves them", s.Topic, called(s))
	if b.copies()[s.Topic] != nil {
		text = warningPrefix + text + "; a mirror has copied it, so if a RENAME at the other site has given this name to another table, " +
			"DROP it, and declare it with the KAFKA_TOPIC that DESCRIBE shows there"
	}
	b.remark("%s", text)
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
