package syntax_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: a refused ALTER TABLE names its clause, and has the advice for that one. Method: each clause, with and without optional words.
func TestAlterTableNamesItsClause(t *testing.T) {
	for _, c := range [][3]string{
		{"RENAME COLUMN a TO b", "RENAME COLUMN", "SET new = old"},
		{"RENAME a TO b", "RENAME COLUMN", "SET new = old"},
		{"ADD y int NOT NULL DEFAULT 5", "ADD COLUMN", "= DEFAULT"},
		{"ADD COLUMN exclude int", "ADD COLUMN", "= DEFAULT"},
		{"DROP COLUMN IF EXISTS a", "DROP COLUMN", "keep its values"},
		{"ALTER a TYPE bigint", "ALTER COLUMN … TYPE", "ON CONFLICT DO NOTHING"},
		{"ALTER COLUMN type SET DATA TYPE text", "ALTER COLUMN … TYPE", "ON CONFLICT DO NOTHING"},
		{"ALTER COLUMN a SET NOT NULL", "ALTER COLUMN … SET NOT NULL", "not verified"},
		{"ALTER COLUMN a DROP NOT NULL", "ALTER COLUMN … DROP NOT NULL", "OR REPLACE"},
		{"ALTER COLUMN a SET DEFAULT 1", "ALTER COLUMN … SET DEFAULT", "OR REPLACE"},
		{"ALTER a ADD GENERATED ALWAYS AS IDENTITY", "ALTER COLUMN … ADD GENERATED", "no sequences"},
		{"ADD CONSTRAINT u UNIQUE (a)", "ADD UNIQUE", "leave it out"},
		{"ADD FOREIGN KEY (a) REFERENCES o", "ADD FOREIGN KEY", "leave it out"},
		{"ADD CONSTRAINT c CHECK (a > 0)", "ADD CHECK", "not verified"},
		{"DROP CONSTRAINT t_pkey", "DROP CONSTRAINT", "another primary key"},
		{"SET SCHEMA s", "SET SCHEMA", "view"},
		{"ENABLE TRIGGER x", "ENABLE", "only RENAME TO"},
	} {
		_, err := syntax.ParseDialect("ALTER TABLE t "+c[0], syntax.Postgres)
		if err == nil || !strings.Contains(err.Error(), "ALTER TABLE … "+c[1]+" is not") || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: %v", c[0], err)
		}
	}
}
