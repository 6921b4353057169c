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
		{Name: "snapshot.mode", Default: "initial", Choices: []string{"initial", "no_data", "never"},
			Doc: "initial: the rows that a table has come first; no_data, never: changes only"},
		{Name: "skipped.operations", Type: connect.List, Default: "none", Doc: "what gives no records, of c, u, d and t"},
		{Name: "tombstones.on.delete", Type: connect.Bool, Default: "true", Doc: "a null value follows the envelope of a deletion"},
		{Name: "unwrap", Type: connect.Bool, Default: "false", Doc: "rows without the envelope, and a null value for a deletion"},
		{Name: "table.poll.interval.ms", Type: connect.Duration, Default: "30000", Min: 10, Doc: "how often new tables are looked for"},
	}, connect.TLSKeys()...)
}

// Settings are those of Keys, read.
type Settings struct {
	connect.Config

	spaces, tables, columns filter
	skipped                 []string
}

// filter takes what include matches, or all without it, but for what exclude matches.
type filter struct{ include, exclude *regexp.Regexp }

func (f filter) takes(name string) bool {
	return (f.include == nil || f.include.MatchString(name)) && (f.exclude == nil || !f.exclude.MatchString(name))
}

// ReadSettings reads settled settings. space is the word for what holds tables, as in schema.include.list.
func ReadSettings(c connect.Config, space string) (s *Settings, problems []connect.Problem) {
	anyOf := func(key string) *regexp.Regexp {
		var parts []string
		var budget pattern.Budget
		for _, part := range c.List(key) {
			whole, err := budget.Whole(part)
			if errors.Is(err, pattern.ErrTooLarge) {
				problems = append(problems, connect.Problemf(key, "has %v", err)...)
				return nil
			} else if err != nil {
				problems = append(problems, connect.Problemf(key, "%q is no regular expression; for a comma in one, write \\x2c", part)...)
				return nil
			}
			parts = append(parts, "(?i:"+whole.String()+")")
		}
		all, err := regexp.Compile(strings.Join(parts, "|"))
		if err != nil {
			problems = append(problems, connect.Problemf(key, "is too large: use fewer or simpler patterns")...)
		}
		if len(parts) == 0 {
			return nil
		}
		return all
	}
	of := func(what string) filter {
		return filter{anyOf(what + ".include.list"), anyOf(what + ".exclude.list")}
	}
	s = &Settings{Config: c, spaces: of(space), tables: of("table"), columns: of("column"), skipped: c.List("skipped.operations")}
	for _, op := range s.skipped {
		if !slices.Contains([]string{change.OpCreate, change.OpUpdate, change.OpDelete, change.OpTruncate, "none"}, op) {
			problems = append(problems, connect.Problemf("skipped.operations", "takes c, u, d, t or none")...)
		}
	}
	if prefix := c["topic.prefix"]; change.Topic(prefix) != prefix {
		problems = append(problems, connect.Problemf("topic.prefix", "may have letters, digits, '.', '_' and '-' only")...)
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

// Takes reports whether the settings name a table.
func (s *Settings) Takes(n Name) bool { return s.spaces.takes(n.Space) && s.tables.takes(n.String()) }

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
