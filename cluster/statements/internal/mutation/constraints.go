package mutation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Constraints are the rules of a declaration for the rows that SQL writes. Their JSON is stored in the metadata. They are immutable.
type Constraints struct {
	Dialect  syntax.Dialect    `json:"dialect"`            // of the expressions
	NotNull  []string          `json:"not_null,omitempty"` // columns; those of a table's key need not be listed
	Defaults map[string]string `json:"defaults,omitempty"` // expressions, by column
	Checks   []Check           `json:"checks,omitempty"`
	KeyName  string            `json:"key_name,omitempty"` // of the primary key, if it has one
}

// Check is a CHECK constraint.
type Check struct {
	Name      string `json:"name"`
	Condition string `json:"condition"`
}

// Restricts reports whether the constraints affect any row. c may be nil.
func (c *Constraints) Restricts() bool {
	return c != nil && len(c.NotNull)+len(c.Defaults)+len(c.Checks) > 0
}

// Declared returns the constraints of a CREATE, or nil, and a note for each clause that has no effect.
func Declared(create *syntax.Create, dialect syntax.Dialect) (_ *Constraints, notes []string) {
	c := &Constraints{Dialect: dialect, Defaults: map[string]string{}}
	var sized []string
	for _, k := range create.Constraints {
		column := k.Column.Text
		switch k.Kind {
		case "NOT NULL":
			c.require(column)
		case "DEFAULT":
			c.Defaults[column] = k.Text
		case "CHECK":
			c.Checks = append(c.Checks, Check{c.checkName(create.Name.Text, k), k.Text})
		case "PRIMARY KEY":
			c.KeyName = k.Name.Text
		case syntax.Numbering:
			c.require(column)
			notes = append(notes, fmt.Sprintf("column %s is not numbered automatically, since there are no sequences; "+
				"give it a value in each row, or declare it uuid DEFAULT gen_random_uuid()", syntax.QuoteName(column)))
		case syntax.TextLength:
			sized = append(sized, syntax.QuoteName(column))
		case syntax.NotNullStreamKey:
			notes = append(notes, fmt.Sprintf("NOT NULL of column %s is not enforced, since it is the KEY of a stream; "+
				"write CHECK (%[1]s IS NOT NULL)", syntax.QuoteName(column)))
		case syntax.DeferrableKey:
			notes = append(notes, "DEFERRABLE has no effect: a key is unique after each statement")
		case "COLLATE":
			notes = append(notes, fmt.Sprintf("COLLATE of column %s is not applied: its texts compare by their bytes", syntax.QuoteName(column)))
		default:
			notes = append(notes, unenforced(k))
		}
	}
	if len(sized) > 0 {
		notes = append(notes, fmt.Sprintf("the declared length is not enforced for %s; for that, write CHECK (length(%s) <= …)",
			strings.Join(sized, ", "), sized[0]))
	}
	if !c.Restricts() && c.KeyName == "" {
		return nil, notes
	}
	return c, notes
}

func (c *Constraints) require(column string) {
	if !slices.Contains(c.NotNull, column) {
		c.NotNull = append(c.NotNull, column)
	}
}

// checkName makes up a name for a constraint without one, much as PostgreSQL does.
func (c *Constraints) checkName(table string, k syntax.Constraint) string {
	if k.Name.Text != "" {
		return k.Name.Text
	}
	stem := table + "_check"
	if k.Column.Text != "" {
		stem = table + "_" + k.Column.Text + "_check"
	}
	if slices.ContainsFunc(c.Checks, func(other Check) bool { return other.Name == stem }) {
		return fmt.Sprint(stem, len(c.Checks))
	}
	return stem
}

func unenforced(k syntax.Constraint) string {
	what := k.Kind
	if k.Name.Text != "" {
		what += " " + syntax.QuoteName(k.Name.Text)
	}
	if k.Column.Text != "" {
		what += " of column " + syntax.QuoteName(k.Column.Text)
	}
	return what + " is not enforced: only the primary key, NOT NULL and CHECK are"
}

// NamesKey reports whether a constraint's name is that of a table's primary key. c may be nil.
func (c *Constraints) NamesKey(table source.Source, name syntax.Name) bool {
	if c != nil && c.KeyName != "" {
		return name.Matches(c.KeyName)
	}
	return name.Matches(table.Name + "_pkey")
}
