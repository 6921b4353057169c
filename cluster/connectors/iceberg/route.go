package iceberg

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/rest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	topicPlaceholder = "${topic}"
	// maxNameBytes lets a receipt hold any name.
	maxNameBytes  = 380
	maxTableBytes = 255
)

// router chooses the tables of a record.
type router struct {
	connector string
	builtIn   bool
	tables    []string         // as in iceberg.tables
	field     []string         // the path of iceberg.tables.route-field
	patterns  []*regexp.Regexp // for that field, one for each table; none if the field names the table
}

func tablesOf(c connect.Config) []string {
	if tables := c.List(keyTables); tables != nil {
		return tables
	}
	return []string{topicPlaceholder}
}

// isFixed reports whether the settings alone say which tables a topic has.
func isFixed(c connect.Config) bool { return c[keyRouteField] == "" && len(c.List("transforms")) == 0 }

func isOwnTablePerTopic(c connect.Config) bool {
	return isFixed(c) && !slices.ContainsFunc(tablesOf(c), func(name string) bool { return !strings.Contains(name, topicPlaceholder) })
}

// newRouter checks no namespace if connector is "".
func newRouter(c connect.Config, connector string) (*router, []connect.Problem) {
	r := &router{connector: connector, builtIn: !rest.Configured(c), tables: tablesOf(c)}
	for i, table := range r.tables {
		if _, err := r.name(table, "topic"); err != nil || strings.Contains(strings.ReplaceAll(table, topicPlaceholder, ""), "${") {
			return nil, connect.Problemf(keyTables, "%v", errorOr(err, "knows only ${topic}: the transform RegexRouter makes other names of it"))
		} else if slices.Contains(r.tables[:i], table) {
			return nil, connect.Problemf(keyTables, "names a table twice")
		}
	}
	switch field, dynamic := c[keyRouteField], c.Bool(keyDynamic); {
	case field == "" && dynamic:
		return nil, connect.Problemf(keyRouteField, "is needed where %s is true", keyDynamic)
	case field == "":
		return r, nil
	case c[keyMode] == modeUpsert || c[keyIDColumns] != "":
		return nil, connect.Problemf(keyRouteField, "only appends, since a delete has no such field: use a connector for each upserted table")
	case dynamic && c[keyTables] != "":
		return nil, connect.Problemf(keyTables, "is of no use where %s is true", keyDynamic)
	default:
		if r.field = strings.Split(field, "."); dynamic {
			return r, nil
		}
	}
	var budget pattern.Budget
	for _, table := range r.tables {
		key := keyOfTable + table + ".route-regex"
		p, err := budget.Whole(c[key])
		if err != nil || c[key] == "" {
			return nil, connect.Problemf(key, "%v", errorOr(err, "is needed where "+keyRouteField+" is set"))
		}
		r.patterns = append(r.patterns, p)
	}
	return r, nil
}

func errorOr(err error, otherwise string) error {
	if err != nil {
		return err
	}
	return errors.New(otherwise)
}

func (r *router) split(text string) iceberg.Name {
	if dot := strings.LastIndexByte(text, '.'); dot >= 0 {
		return iceberg.Name{Namespace: text[:dot], Table: text[dot+1:]}
	}
	return iceberg.Name{Namespace: r.connector, Table: text}
}

// name resolves TABLE or NAMESPACE.TABLE. Its error shows no part of format, which may be a record's value.
func (r *router) name(format, topic string) (n iceberg.Name, err error) {
	format = strings.ReplaceAll(format, topicPlaceholder, strings.ReplaceAll(topic, ".", "_"))
	n = r.split(format)
	isText := utf8.ValidString(format) && !strings.ContainsFunc(format, unicode.IsControl) && !strings.Contains(format, "/")
	switch {
	case n.Table == "" || strings.HasPrefix(format, ".") || !isText || len(n.String()) > maxNameBytes || len(n.Table) > maxTableBytes:
		err = fmt.Errorf("a table's name is TABLE or NAMESPACE.TABLE, in printable text without a slash, and TABLE has at most %d bytes",
			maxTableBytes)
	case r.builtIn && r.connector != "" && n.Namespace != r.connector:
		err = fmt.Errorf("in the built-in catalog a table's namespace is the connector's name: leave it out, or set %s", keyCatalog)
	}
	return n, err
}

// route appends the names of a record's tables. value may be null unless a field routes.
func (r *router) route(names []iceberg.Name, topic string, value data.Value) ([]iceberg.Name, error) {
	formats := r.tables
	if r.field != nil {
		for _, name := range r.field {
			value, _ = value.Field(name)
		}
		text := string(data.AppendText(nil, value))
		if formats = nil; r.patterns == nil {
			formats = []string{strings.ToLower(text)} // as Apache's sink does
		}
		for i, p := range r.patterns {
			if p.MatchString(text) {
				formats = append(formats, r.tables[i])
			}
		}
		if value.Tree == nil || formats == nil {
			return nil, fmt.Errorf("its field %s is null or leads to no table: drop such records with the transform Filter",
				strings.Join(r.field, "."))
		}
	}
	for _, format := range formats {
		name, err := r.name(format, topic)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}

// settingOf returns a table's own setting, by its full or its short name, or else the default one.
func settingOf(c connect.Config, name iceberg.Name, own, fallback string) string {
	for _, key := range []string{keyOfTable + name.String() + "." + own, keyOfTable + name.Table + "." + own} {
		if c[key] != "" {
			return c[key]
		}
	}
	return c[fallback]
}
