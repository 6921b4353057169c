package statements

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// slugBytes leaves room for a store's name in a topic name.
const slugBytes = 60

// slug derives the middle part of an application name. It has no dash, so one application's name plus a dash is never a prefix of
// another's topics.
func slug(name string) string {
	s := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(name))
	return s[:min(len(s), slugBytes)]
}

func appName(sink string, number uint64) string { return fmt.Sprintf("sql-%s-%d", slug(sink), number) }

var appPattern = regexp.MustCompile(`^sql-[a-z0-9_]*-([0-9]+)$`)

// IsQueryApp reports whether a name has the form of a query's application.
func IsQueryApp(name string) bool { return appPattern.MatchString(name) }

// gave reports whether an application name may have been assigned to a query of this catalog.
func (c *catalog) gave(app string) bool {
	m := appPattern.FindStringSubmatch(app)
	if m == nil {
		return false
	}
	number, err := strconv.ParseUint(m[1], 10, 64)
	return err == nil && number <= c.given
}

// queryID returns an id in the format of ksqlDB.
func queryID(st syntax.Statement, number uint64) string {
	c, ok := st.(*syntax.Create)
	v, isView := st.(*syntax.CreateView)
	switch {
	case isView:
		return fmt.Sprintf("VIEW_%s_%d", strings.ToUpper(slug(v.Name.Text)), number)
	case !ok:
		return fmt.Sprintf("INSERTQUERY_%d", number)
	case c.Table:
		return fmt.Sprintf("CTAS_%s_%d", strings.ToUpper(slug(c.Name.Text)), number)
	}
	return fmt.Sprintf("CSAS_%s_%d", strings.ToUpper(slug(c.Name.Text)), number)
}

// topicBeside returns the output topic of a query that will replace another.
func topicBeside(topic string, number uint64) string {
	suffix := fmt.Sprintf("-%d", number)
	return topic[:min(len(topic), config.MaxNameBytes-len(suffix))] + suffix
}

func kindOf(table bool) string {
	if table {
		return "table"
	}
	return "stream"
}

// called names a source in a message.
func called(s sql.Source) string { return kindOf(s.Table) + " " + syntax.QuoteName(s.Name) }

// declaration returns the statement that would declare a stream, with example columns if the stream has none.
func declaration(s sql.Source) string {
	s = withZonesSpelled(s)
	columns := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		if columns[i] = syntax.QuoteName(c.Name) + " " + c.Type.String(); c.Key && s.Table {
			columns[i] += " PRIMARY KEY"
		} else if c.Key {
			columns[i] += " KEY"
		}
	}
	if len(columns) == 0 {
		columns = []string{"id VARCHAR", "amount DOUBLE"}
	}
	with := fmt.Sprintf("KAFKA_TOPIC = %s, VALUE_FORMAT = %s", syntax.QuoteString(s.Topic), syntax.QuoteString(s.ValueFormat))
	for _, p := range [][2]string{{"KEY_FORMAT", s.KeyFormat}, {"TIMESTAMP", s.Timestamp}, {"TIMESTAMP_FORMAT", s.TimestampFormat}} {
		if p[1] != "" && p != [2]string{"KEY_FORMAT", "KAFKA"} && len(s.Columns) > 0 {
			with += fmt.Sprintf(", %s = %s", p[0], syntax.QuoteString(p[1]))
		}
	}
	if s.Unwrapped && len(s.Columns) > 0 {
		with += ", WRAP_SINGLE_VALUE = false"
	}
	return fmt.Sprintf("CREATE %s %s (%s) WITH (%s)", strings.ToUpper(kindOf(s.Table)), syntax.QuoteName(s.Name), strings.Join(columns, ", "),
		with)
}

// written finds a property of WITH.
func written(c *syntax.Create, names ...string) (syntax.Property, bool) {
	for _, p := range c.With {
		for _, name := range names {
			if strings.EqualFold(p.Name.Text, name) {
				return p, true
			}
		}
	}
	return syntax.Property{}, false
}
