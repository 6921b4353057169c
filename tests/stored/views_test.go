//go:build node || integration

package stored

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: stored plans go on with the state of their joins, aggregates, ranks and windows. Method: changes whose results need rows from
// before the archive: a maximum is retracted, a row moves to another shop, and a visit joins two sessions.
func TestStoredViews(t *testing.T) {
	archives, _ := filepath.Glob("testdata/*-views*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			dir := filepath.Join(t.TempDir(), "data")
			if _, err := Unpack(archive, dir); err != nil {
				t.Fatal(err)
			}
			m := clustertest.Start(t, cluster.Config{DataDir: dir, SQL: &statements.Config{}})
			viewsGoOn(t, ctx, m)
		})
	}
}

func viewsGoOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	if _, err := m.SQL().Execute(ctx, statements.Request{Text: `SET dialect = 'postgres';
				INSERT INTO stock VALUES (3, 3, 1); INSERT INTO shops VALUES (4, 'Rome'), (9, 'Lima');
				INSERT INTO visits VALUES (1, '2024-01-01 10:04')`}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"located": "[Lima;1; Lima;8; Oslo;1.5; Oslo;1.5;]", "cities": "[Lima;9;8;2; Oslo;3.0;1.5;1;]", "dearest": "[1.5; 8;]",
		"bare": "[4;]", "running": "[1;1.5; 2;3.0; 3;4.0; 4;12.0;]", "hours": "[1;3;]", "busy": "[1;3;]", "stays": "[1;3;]",
	} {
		gives(ctx, t, m, "SELECT * FROM "+name, want)
	}
}

// holds compares the views with what PostgreSQL has returned. The control is a view with a row less.
func (x *Captured) holds(t *testing.T, ctx context.Context, m *cluster.Member) {
	t.Helper()
	for _, v := range x.Views {
		await(t, ctx, func() error { return v.Compare(ctx, m) })
		if v.Rows = v.Rows[1:]; v.Compare(ctx, m) == nil {
			t.Errorf("a row too many in %s is not noticed", v.Name)
		}
	}
}
