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

// Keys are the settings that all such sources have.
func Keys(port string) []connect.Key {
	return append([]connect.Key{
		{Name: "database.hostname", Required: true, Doc: "the name or address of the server"},
		{Name: "database.port", Type: connect.Int, Default: port, Min: 1, Max: 65535, Doc: "its port"},
		{Name: "database.user", Required: true, Doc: "the user that reads"},
		{Name: "database.password", Type: connect.Secret, Doc: "the user's password"},
		{Name: "topic.prefix", Required: true, Doc: "what the names of the topics begin with"},
		{Name: "table.include.list", Type: connect.List, Doc: "patterns for the whole of SCHEMA.TABLE; none: all tables"},
		{Name: "table.exclude.list", Type: connect.List, Doc: "patterns of tables that are left out"},
		{Name: "column.include.list", Type: connect.List, Doc: "patterns for the whole of SCHEMA.TABLE.COLUMN; none: all columns"},
		{Name: "column.exclude.list", Type: connect.List, Doc: "patterns of columns that are left out; those of the key never are"},
		{Name: "snapshot.mode", Default: "initial", Choices: []string{"initial", "when_needed", "no_data", "never"},
			Doc: "initial: a table's rows come first; when_needed: again when it has changed without the log; no_data, never: changes only"},
		{Name: "skipped.operations", Type: connect.List, Default: "none", Doc: "what gives no records, of c, u, d and t"},
		{Name: "tombstones.on.delete", Type: connect.Bool, Default: "true", Doc: "a null value follows the envelope of a deletion"},
		{Name: "unwrap", Type: connect.Bool, Default: "false", Doc: "rows without the envelope, and a null value for a deletion"},
		{Name: "table.poll.interval.ms", Type: connect.Duration, Default: "30000", Min: 10, Doc: "how often the catalog is read"},
		{Name: "decimal.handling.mode", Default: "precise", Choices: []string{"precise", "double", "string"}, Doc: "the type of decimals"},
		{Name: "time.precision.mode", Choices: []string{"adaptive", "adaptive_time_microseconds", "connect"},
			Doc: "the types of dates and times, as in Debezium; without it, microseconds"},
		{Name: "binary.handling.mode", Default: "bytes", Choices: []string{"bytes", "base64", "base64-url-safe", "hex"},
			Doc: "bytes, or text of them"},
		{Name: "message.key.columns", Doc: "keys other than the primary one: SCHEMA.TABLE:COLUMN,COLUMN, with semicolons between tables"},
		{Name: "column.mask.", Prefix: true, Doc: "with.N.chars, or hash.v2.HASH.with.salt.SALT: patterns of columns whose text is replaced"},
		{Name: "column.truncate.", Prefix: true, Doc: "to.N.chars: patterns of columns whose text is cut"},
		{Name: "heartbeat.interval.ms", Type: connect.Duration, Default: "0", Doc: "how often a heartbeat is written; 0: never"},
		{Name: "topic.heartbeat.prefix", Default: "__debezium-heartbeat", Doc: "stands with a dot before topic.prefix in the heartbeats' topic"},
	}, connect.TLSKeys()...)
}

// Settings are those of Keys, read.
type Settings struct {
	connect.Config

	spaces, tables, columns filter
	skipped                 []string
	masks                   []mask
	keys                    []keyRule
	plain                   bool // values are written as JSON without a schema
}

// filter takes what include matches, or all without it, but for what exclude matches.
type filter struct{ include, exclude *regexp.Regexp }

func (f filter) takes(name string) bool {
	return (f.include == nil || f.include.MatchString(name)) && (f.exclude == nil || !f.exclude.MatchString(name))
}

// ReadSettings reads settled settings. space is the word for what holds tables, as in schema.include.list.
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

// compile makes one expression of the patterns of a setting; nil where there are none.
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

// Snapshots reports whether the rows that a table has are read.
func (s *Settings) Snapshots() bool {
	return s.Config["snapshot.mode"] == "initial" || s.Config["snapshot.mode"] == "when_needed"
}

// Takes reports whether the settings name a table.
func (s *Settings) Takes(n Name) bool { return s.spaces.takes(n.Space) && s.tables.takes(n.String()) }

// TakesColumn reports whether the settings name a column.
func (s *Settings) TakesColumn(n Name, column string) bool {
	return s.columns.takes(n.String() + "." + column)
}

// Needs reports whether records have a column of a table.
func (s *Settings) Needs(t *Table, column int) bool {
	t.prepare(s)
	return slices.Contains(t.shown, column)
}

// Skips reports whether the settings leave out an operation.
func (s *Settings) Skips(op string) bool { return slices.Contains(s.skipped, op) }

// Topic is where the records of a table go.
func (s *Settings) Topic(n Name) string {
	return change.Topic(s.Config["topic.prefix"], n.Space, n.Table)
}

// CheckTables tells what is wrong with the tables that were found for the settings.
func (s *Settings) CheckTables(found []Name) (problems []connect.Problem) {
	const key = "table.include.list"
	for _, part := range s.List(key) {
		one, err := regexp.Compile("(?i:^(?:" + part + ")$)")
		if err == nil && !slices.ContainsFunc(found, func(n Name) bool { return one.MatchString(n.String()) }) {
			problems = append(problems, connect.Problemf(key, "no table matches %q: write it as SCHEMA.TABLE, and look at the other "+
				"lists and at the user's rights", part)...)
		}
	}
	if len(found) == 0 && len(problems) == 0 {
		return connect.Problemf(key, "there is no table to capture: look at the name of the database and at the user's rights")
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

// Secure is the configuration of TLS that checks the certificate's chain, and its name too, or neither.
func (s *Settings) Secure(chain, name bool) *tls.Config {
	config, _ := s.TLS() // ReadSettings has told of problems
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

// Sorted has the names of tables in their order.
func Sorted[T any](tables map[Name]T) []Name {
	return slices.SortedFunc(maps.Keys(tables), func(a, b Name) int { return strings.Compare(a.where(), b.where()) })
}

// Lost is the error for a log that does not go on where the connector is.
func Lost(format string, args ...any) error {
	return connect.Fatal(fmt.Errorf("%s, so changes may be missing from the topics: to begin again with a snapshot, stop the connector, "+
		"delete its offsets and empty its topics", fmt.Sprintf(format, args...)))
}
