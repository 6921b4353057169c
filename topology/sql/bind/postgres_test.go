package bind_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

// oracle is a connection to a PostgreSQL that has the shop.
type oracle struct {
	t    *testing.T
	conn *pgconn.PgConn
}

func newOracle(t *testing.T) oracle {
	db := servers.Postgres(t)
	db.Exec(t, strings.ReplaceAll(script(t, "shop.sql"), "CREATE STREAM", "CREATE TABLE"))
	conn, err := pgconn.Connect(t.Context(), db.URL()+"?sslmode=disable&timezone=UTC&jit=off")
	check(t, err)
	t.Cleanup(func() { check(t, conn.Close(context.Background())) })
	return oracle{t, conn}
}

func (o oracle) typeNames(oids ...uint32) (names []string) {
	for _, oid := range oids {
		r := o.conn.ExecParams(o.t.Context(), fmt.Sprintf("SELECT %d::regtype", oid), nil, nil, nil, nil).Read()
		check(o.t, r.Err)
		names = append(names, string(r.Rows[0][0]))
	}
	return names
}

func (o oracle) query(text string) (a answer, err error) {
	described, err := o.conn.Prepare(o.t.Context(), "", text, nil)
	if err != nil {
		return a, err
	}
	r := o.conn.ExecPrepared(o.t.Context(), "", nil, nil, nil).Read()
	for _, f := range described.Fields {
		a.names, a.types = append(a.names, f.Name), append(a.types, o.typeNames(f.DataTypeOID)...)
	}
	for _, values := range r.Rows {
		texts := slices.Repeat([]string{"NULL"}, len(values))
		for i, v := range values {
			if v != nil {
				texts[i] = string(v)
			}
		}
		a.rows = append(a.rows, strings.Join(texts, " "))
	}
	return a.sorted(text), r.Err
}

// Goal: queries mean what they mean in PostgreSQL. Method: the names, types and rows of a corpus are compared with those of a real
// server. As a negative control, queries that differ in one of these must not compare equal.
func TestPostgresGivesTheSameResults(t *testing.T) {
	o, d := newOracle(t), shop(t)
	difference := func(ours, theirs string) string {
		want, refused := o.query(theirs)
		if got, err := d.query(ours, syntax.Postgres); err != nil || refused != nil || !reflect.DeepEqual(got, want) {
			return fmt.Sprintf("%s\n got  %q, %v\n want %q, %v", ours, got, err, want, refused)
		}
		return ""
	}
	for _, text := range queries(t) {
		if found := difference(text, text); found != "" {
			t.Error(found)
		}
	}
	for _, other := range []string{"id AS n FROM staff", "id::bigint FROM staff", "id FROM customers", "id FROM staff ORDER BY 1 DESC"} {
		if difference("SELECT id FROM staff ORDER BY 1", "SELECT "+other) == "" {
			t.Errorf("no difference to SELECT %s", other)
		}
	}
}

// Goal: what TestErrors and TestParameters expect is what PostgreSQL does. Method: their files run on a real server.
func TestPostgresAgreesOnErrorsAndParameters(t *testing.T) {
	o := newOracle(t)
	for text, want := range annotated(t, "errors.sql") {
		_, err := o.query(text)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.HasPrefix(want, e.Code) {
			t.Errorf("%s\n got  %v\n want %s", text, err, want)
		}
	}
	for text, want := range annotated(t, "parameters.sql") {
		described, err := o.conn.Prepare(t.Context(), "", text, nil)
		check(t, err)
		if got := strings.Join(o.typeNames(described.ParamOIDs...), ", "); got != want {
			t.Errorf("%s\n got  %s\n want %s", text, got, want)
		}
	}
}
