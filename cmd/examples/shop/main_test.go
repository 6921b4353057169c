//go:build integration

package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/servers"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// Goal: the table becomes PostgreSQL's own answer, also through a pooler, and nothing stays behind.
// Method: the program compares, before and after more orders; then the catalog is asked for its slot, publication and schema.
func TestShop(t *testing.T) {
	for _, way := range []string{"direct", "pooled"} {
		t.Run(way, func(t *testing.T) {
			db := servers.Postgres(t)
			urls := []string{db.URL()}
			if way == "pooled" {
				urls = append(urls, db.Pooled(t).URL())
			}
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			var out strings.Builder
			if err := run(ctx, &out, urls); err != nil || strings.Count(out.String(), " orders for ") != 6 {
				t.Fatalf("%v\n%s", err, &out)
			}
			left := db.Rows(t, `SELECT slot_name FROM pg_replication_slots UNION SELECT pubname FROM pg_publication
				UNION SELECT nspname FROM pg_namespace WHERE nspname = 'shop_example'`)
			if t.Log(&out); len(left) > 0 {
				t.Errorf("%v stays", left)
			}
		})
	}
}
