package transform_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

const emailUpdate = `{"before":{"em":"a@b.org","op":"x"},"after":{"em":"c@d.org","op":"y"},"op":"u","source":{}}`

// Goal: a transform that nearly names a column, or hides it in only one row, is a warning.
func TestMissedColumns(t *testing.T) {
	const envelope = emailUpdate
	for _, c := range []struct {
		kind, key, names, value string
		warns                   bool
	}{
		{"MaskPattern", "fields", "em", envelope, true}, {"MaskField", "fields", "em", envelope, true},
		{"ReplaceField", "exclude", "em", envelope, true}, {"MaskPattern", "fields", "after.em", envelope, true},
		{"MaskPattern", "fields", "before.em,after.em", envelope, false}, {"ReplaceField", "exclude", "before,after.em", envelope, false},
		{"MaskPattern", "fields", "op,other,after", envelope, false}, {"MaskPattern", "fields", "em", `{"em":"a@b.org"}`, false},
		{"ReplaceField", "include", "em", envelope, true}, {"ReplaceField", "renames", "em:mail", envelope, true},
		{"Cast", "spec", "em:string", envelope, true}, {"MaskPattern", "fields", "before.EM,after.EM", envelope, true},
		{"MaskPattern", "fields", "after.em", `{"em":"a@b.org"}`, true}, {"ReplaceField", "exclude", "EM", `{"em":"a@b.org"}`, true},
		{"ReplaceField", "renames", "after.em:mail", envelope, false}, {"ReplaceField", "include", "op,source,before,after.em", envelope, false},
		{"MaskPattern", "fields", "em,EM,after.em", `{"em":"a@b.org"}`, false}, {"MaskPattern", "fields", "other", `{"em":"a@b.org"}`, false},
		{"ReplaceField", "include", "EM", `{"em":"a@b.org"}`, true}, {"ReplaceField", "renames", "EM:em", `{"em":"a@b.org"}`, false},
	} {
		settings := connect.Config{"transforms": "m", "transforms.m.type": c.kind + "$Value", "transforms.m." + c.key: c.names}
		chain, problems := transform.NewChain(settings, transform.BuiltIn())
		tree, _ := data.ParseJSON([]byte(c.value))
		_, err := chain.Apply(&connect.Record{Value: data.Value{Tree: tree}})
		got := strings.Join(chain.TakeWarnings(), "\n")
		if strings.Contains(got, "has missed") != c.warns || err != nil || problems != nil {
			t.Errorf("%s %s: %q, %v, %v", c.kind, c.names, got, err, problems)
		}
	}
}

// Goal: the warning is about the chain's result. Method: a mask of one name, and then another transform.
func TestMissedColumnsInChains(t *testing.T) {
	for _, c := range []struct {
		masked, kind, key, names string
		warns                    bool
	}{
		{"after.em", "ReplaceField$Value", "exclude", "before", false}, {"after.em", "MaskField$Value", "fields", "before.em", false},
		{"after.em", "Unwrap", "negate", "false", false}, {"em", "Unwrap", "negate", "false", true},
		{"em", "Flatten$Value", "delimiter", "_", true}, {"em", "ReplaceField$Value", "renames", "after.em:mail,before.em:mail", true},
		{"em", "MaskPattern$Value", "patterns", "email", true}, {"em", "MaskPattern$Value", "regex", ".+", false},
	} {
		chain, problems := transform.NewChain(connect.Config{
			"transforms": "m,n", "transforms.m.type": "MaskPattern$Value", "transforms.m.fields": c.masked,
			"transforms.n.type": c.kind, "transforms.n." + c.key: c.names,
		}, transform.BuiltIn())
		tree, _ := data.ParseJSON([]byte(emailUpdate))
		_, err := chain.Apply(&connect.Record{Value: data.Value{Tree: tree}})
		if got := chain.TakeWarnings(); len(got) > 0 != c.warns || err != nil || problems != nil {
			t.Errorf("%+v: %q, %v, %v", c, got, err, problems)
		}
	}
}

// Goal: a row that is included does not count as having its column excluded.
func TestMissedColumnInIncludedRow(t *testing.T) {
	chain, _ := transform.NewChain(connect.Config{
		"transforms": "r", "transforms.r.type": "ReplaceField$Value", "transforms.r.exclude": "em",
		"transforms.r.include": "op,source,before,after",
	}, transform.BuiltIn())
	tree, _ := data.ParseJSON([]byte(emailUpdate))
	if _, err := chain.Apply(&connect.Record{Value: data.Value{Tree: tree}}); err != nil || len(chain.TakeWarnings()) == 0 {
		t.Errorf("no warning; error %v", err)
	}
}
