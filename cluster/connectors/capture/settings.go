package capture

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// Keys returns the settings that all CDC sources have.
func Keys(port string) []connect.Key {
	return append([]connect.Key{
		{Name: "database.hostname", Required: true, Doc: "the name or address of the server"},
		{Name: "database.port", Type: connect.Int, Default: port, Min: 1, Max: 65535, Doc: "its port"},
		{Name: "database.user", Required: true, Doc: "the user that reads"},
		{Name: "database.password", Type: connect.Secret, Doc: "the user's password"},
		{Name: "topic.prefix", Required: true, Doc: "the prefix of the topic names"},
		{Name: "table.include.list", Type: connect.List, Doc: "regular expressions that match all of SCHEMA.TABLE; all tables if not set"},
		{Name: "table.exclude.list", Type: connect.List, Doc: "regular expressions for tables to exclude"},
		{Name: "column.include.list", Type: connect.List, Doc: "regular expressions for SCHEMA.TABLE.COLUMN; all columns if not set"},
		{Name: "column.exclude.list", Type: connect.List, Doc: "regular expressions for columns to exclude; key columns are always included"},
		{Name: "snapshot.mode", Default: "initial", Choices: []string{"initial", "when_needed", "no_data", "never"},
			Doc: "initial: snapshot first; when_needed: also after a change that bypassed the log; no_data, never: changes only"},
		{Name: "skipped.operations", Type: connect.List, Default: "none", Doc: "operations that yield no records: any of c, u, d and t"},
		{Name: "tombstones.on.delete", Type: connect.Bool, Default: "true", Doc: "write a tombstone after a delete event"},
		{Name: "unwrap", Type: connect.Bool, Default: "false", Doc: "write rows without the envelope, and a tombstone for a delete"},
		{Name: "table.poll.interval.ms", Type: connect.Duration, Default: "30000", Min: 10, Doc: "how often the catalog is read"},
		{Name: keyCompareInterval, Type: connect.Duration, Default: "86400000",
			Doc: "how often each table is compared with its topic; 0: only on request"},
		{Name: keyCompareRate, Type: connect.Int, Default: "5000", Min: 1, Max: 100_000_000, Doc: "how fast a comparison reads a table"},
		{Name: "decimal.handling.mode", Default: "precise", Choices: []string{"precise", "double", "string"}, Doc: "the type of decimals"},
		{Name: "time.precision.mode", Choices: []string{"adaptive", "adaptive_time_microseconds", "connect"},
			Doc: "the types of dates and times, as in Debezium; without it, microseconds"},
		{Name: "binary.handling.mode", Default: "bytes", Choices: []string{"bytes", "base64", "base64-url-safe", "hex"},
			Doc: "bytes, or an encoding of them as text"},
		{Name: "message.key.columns", Doc: "keys other than the primary one: SCHEMA.TABLE:COLUMN,COLUMN, with semicolons between tables"},
		{Name: "column.mask.", Prefix: true, Doc: "with.N.chars, or hash.v2.HASH.with.salt.SALT: patterns of columns whose text is replaced"},
		{Name: "column.truncate.", Prefix: true, Doc: "to.N.chars: patterns of columns whose text is truncated"},
		{Name: "heartbeat.interval.ms", Type: connect.Duration, Default: "0", Doc: "how often a heartbeat is written; 0: never"},
		{Name: "topic.heartbeat.prefix", Default: "__debezium-heartbeat", Doc: "the heartbeat topic is this, a dot, and topic.prefix"},
	}, connect.TLSKeys()...)
}

// Settings holds the parsed settings of Keys.
type Settings struct {
	connect.Config

	spaces, tables, columns filter
	skipped                 []string
	masks                   []mask
	hiding                  []hidingPattern
	keys                    []keyRule
	plain                   bool // values are written as JSON without a schema

	recorded func(Name) Recorded // of the source that has these settings
}

// filter accepts names that include matches, or all names if it is nil, unless exclude matches.
type filter struct{ include, exclude *regexp.Regexp }

func (f filter) takes(name string) bool {
	return (f.include == nil || f.include.MatchString(name)) && (f.exclude == nil || !f.exclude.MatchString(name))
}

// ReadSettings parses validated settings. space is the database's word for a container of tables, as in schema.include.list.
func ReadSettings(c connect.Config, space string) (s *Settings, problems []connect.Problem) {
	patterns := func(key string, parts ...string) *regexp.Regexp {
		all, wrong := compile(key, parts)
		problems = append(problems, wrong...)
		return all
	}
	anyOf := func(key string) *regexp.Regexp { return patterns(key, c.List(key)...) }
	of := func(what string) filter {
		return filter{anyOf(what + ".include.list"), anyOf(what + ".exclude.list")}
	}
	s = &Settings{Config: c, spaces: of(space), tables: of("table"), columns: of("column"), skipped: c.List("skipped.operations")}
	masks, ofMasks := readMasks(c, anyOf)
	keys, ofKeys := readKeyRules(c, patterns)
	s.masks, s.keys, s.plain, problems = masks, keys, writesPlainJSON(c), slices.Concat(problems, ofMasks, ofKeys)
	s.hiding = s.readHidingPatterns()
	for _, op := range s.skipped {
		if !slices.Contains([]string{change.OpCreate, change.OpUpdate, change.OpDelete, change.OpTruncate, "none"}, op) {
			problems = append(problems, connect.Problemf("skipped.operations", "takes c, u, d, t or none")...)
		}
	}
	for _, key := range []string{"topic.prefix", "topic.heartbeat.prefix"} {
		if change.Topic(c[key]) != c[key] {
			problems = append(problems, connect.Problemf(key, "may have letters, digits, '.', '_' and '-' only")...)
		}
	}
	if strings.ContainsAny(c["database.hostname"], "/\\ \x00") {
		problems = append(problems, connect.Problemf("database.hostname", "takes a name or an address, neither a URL nor a path")...)
	}
	for _, key := range []string{"database.user", "database.password"} {
		if strings.Contains(c[key], "\x00") {
			problems = append(problems, connect.Problemf(key, "has a zero byte")...)
		}
	}
	_, wrong := c.TLS()
	return s, append(problems, wrong...)
}

// compile combines the patterns of a setting into one expression. It returns nil if there are none.
func compile(key string, patterns []string) (*regexp.Regexp, []connect.Problem) {
	var parts []string
	var budget pattern.Budget
	for _, part := range patterns {
		whole, err := budget.Whole(part)
		if errors.Is(err, pattern.ErrTooLarge) {
			return nil, connect.Problemf(key, "has %v", err)
		} else if err != nil {
			return nil, connect.Problemf(key, "%q is no regular expression; for a comma in one, write \\x2c", part)
		}
		parts = append(parts, "(?i:"+whole.String()+")")
	}
	if len(parts) == 0 {
		return nil, nil
	}
	all, err := regexp.Compile(strings.Join(parts, "|"))
	if err != nil {
		return nil, connect.Problemf(key, "is too large: use fewer or simpler patterns")
	}
	return all, nil
}

func writesPlainJSON(c connect.Config) bool {
	lower := func(key string) string { return strings.ToLower(strings.TrimSpace(c[key])) }
	name, schemas := lower("value.converter"), lower("value.converter.schemas.enable")
	switch {
	case strings.HasSuffix(name, "jsonconverter"):
		return schemas == "false"
	case name == "", name == "json":
		return schemas != "true"
	}
	return name == "auto" || name == "string" || strings.HasSuffix(name, "stringconverter")
}

// Snapshots reports whether the existing rows of a table are read.
func (s *Settings) Snapshots() bool {
	return s.Config["snapshot.mode"] == "initial" || s.Config["snapshot.mode"] == "when_needed"
}

// Takes reports whether the settings select a table.
func (s *Settings) Takes(n Name) bool { return s.spaces.takes(n.Space) && s.tables.takes(n.String()) }

// TakesColumn reports whether the settings select a column.
func (s *Settings) TakesColumn(n Name, column string) bool {
	return s.columns.takes(n.String() + "." + column)
}

// Needs reports whether records include a column of a table.
func (s *Settings) Needs(t *Table, column int) bool {
	t.prepare(s)
	return slices.Contains(t.shown, column)
}

// Skips reports whether the settings exclude an operation.
func (s *Settings) Skips(op string) bool { return slices.Contains(s.skipped, op) }

// Topic returns the topic of a table.
func (s *Settings) Topic(n Name) string {
	return change.Topic(s.Config["topic.prefix"], n.Space, n.Table)
}

// CheckTables returns the problems with the tables that the settings select.
func (s *Settings) CheckTables(found []Name) (problems []connect.Problem) {
	const key = "table.include.list"
	for _, part := range s.List(key) {
		one, err := regexp.Compile("(?i:^(?:" + part + ")$)")
		if err == nil && !slices.ContainsFunc(found, func(n Name) bool { return one.MatchString(n.String()) }) {
			problems = append(problems, connect.Problemf(key, "no table matches %q: write it as SCHEMA.TABLE, and check the other "+
				"lists and the user's privileges", part)...)
		}
	}
	if len(found) == 0 && len(problems) == 0 {
		return connect.Problemf(key, "there is no table to capture: check the name of the database and the user's privileges")
	}
	topics := map[string]Name{}
	for _, n := range found {
		if other, taken := topics[s.Topic(n)]; taken {
			problems = append(problems, connect.Problemf(key, "%q and %q would share the topic %s: give each a connector with a prefix "+
				"of its own", other, n, s.Topic(n))...)
		}
		topics[s.Topic(n)] = n
	}
	return problems
}

// Secure returns a TLS configuration that verifies the certificate's chain and name, only the chain, or neither.
func (s *Settings) Secure(chain, name bool) *tls.Config {
	config, _ := s.TLS() // ReadSettings has reported the problems
	config.ServerName = s.Config["database.hostname"]
	config.InsecureSkipVerify = !name
	if chain && !name {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
			for _, c := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(c)
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return config
}

// Sorted returns the names of tables in order.
func Sorted[T any](tables map[Name]T) []Name {
	return slices.SortedFunc(maps.Keys(tables), func(a, b Name) int { return strings.Compare(a.where(), b.where()) })
}

// Lost returns the error for a log that does not continue at the connector's source offset.
func Lost(format string, args ...any) error {
	return connect.Fatal(fmt.Errorf("%s, so %w", fmt.Sprintf(format, args...), errLost))
}

var errLost = errors.New("changes may be missing from the topics")

// withRemedy completes an error of Lost, and returns any other as it is.
func withRemedy(err error, connector string) error {
	if !errors.Is(err, errLost) {
		return err
	}
	return fmt.Errorf("%w: to begin again with a snapshot, stop the connector, delete its offsets "+
		"(`millstream connect offsets %s --reset`), empty its topics (`millstream topic trim TOPIC --partition P --to end` for each "+
		"partition), and run `millstream connect resume %s`; after that snapshot, `millstream connect snapshot %[3]s TABLE "+
		"--truncate` removes the rows that were deleted meanwhile from views and copies (a sql-sink needs truncate.enabled)",
		err, connector, connector)
}
