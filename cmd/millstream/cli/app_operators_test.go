//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: app describe names the operators of a query by their clauses. Method: a stream with a filter and a select list.
func TestAppDescribeOfAQuery(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{GRPC: "127.0.0.1:0", SQL: &statements.Config{}})
	const text = "CREATE STREAM a (n INT) WITH (PARTITIONS = 2); CREATE STREAM b AS SELECT n * 2 AS twice FROM a WHERE n > 1"
	if _, err := m.SQL().Execute(t.Context(), statements.Request{Text: text}); err != nil {
		t.Fatal(err)
	}
	got := commandLine(t, "", []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}, "app", "describe", "sql-b-1").must(t, exitOK).stdout
	for _, want := range []string{"FROM a", "WHERE n", "SELECT twice", "INTO b"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("want %q once in\n%s", want, got)
		}
	}
}
