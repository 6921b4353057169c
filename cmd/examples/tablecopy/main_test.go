//go:build integration

package main

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// The program, on a node of its own.
func Example() {
	if err := run(context.Background(), os.Stdout, nil); err != nil {
		fmt.Println(err)
	}
	// Output:
	// 1 flour, 2 yeast
	// 3 salt for 0.5
}

type listener func(line string)

func (l listener) Write(line []byte) (int, error) {
	l(string(line))
	return len(line), nil
}

// Goal: with a URL the copy follows a table of PostgreSQL, and no slot stays behind.
// Method: a row is deleted when the program has counted all, and the program is interrupted when it has counted again.
func TestFollowsPostgreSQL(t *testing.T) {
	db := servers.Postgres(t)
	db.Exec(t, "CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1), (2), (3)")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	deleted := false
	err := run(ctx, listener(func(line string) {
		if line == "3 rows\n" {
			db.Exec(t, "DELETE FROM orders WHERE id = 1")
			deleted = true
		} else if line == "2 rows\n" && deleted {
			interrupt()
		}
	}), []string{db.URL(), "public.orders"})
	if slots := db.Rows(t, "SELECT slot_name FROM pg_replication_slots"); err != nil || len(slots) > 0 {
		t.Fatal(err, slots)
	}
}
