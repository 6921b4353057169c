//go:build integration

package pgtools

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Goal: dbt builds, rebuilds, tests and documents a project of views and a materialized view as on PostgreSQL. Method: compare the
// status of every step, the catalog of its documentation, and the rows of the models after a change of their source.
func TestDbt(t *testing.T) {
	program := installed(t, "python/dbt", "bin/dbt")
	compare(t, "model.shop.revenue success", func(s server) string {
		p, out := newDbtProject(t, program, s), &strings.Builder{}
		for _, command := range []string{"seed", "run", "seed", "run", "test", "run --full-refresh"} {
			fmt.Fprintln(out, command, p.statuses(t, command))
		}
		s.psql(t, "-c", "INSERT INTO orders (customer, line, amount, paid) VALUES (2, 2, 40, true)")
		fmt.Fprintln(out, p.statuses(t, "run"), p.statuses(t, "docs generate"))
		var catalog struct{ Nodes, Sources map[string]any }
		p.read(t, "catalog.json", &catalog)
		fmt.Fprintln(out, catalog)
		for _, model := range []string{"revenue", "spending", "strong_regions"} {
			out.WriteString(s.psql(t, "-c", "SELECT * FROM analytics."+model+" ORDER BY 1"))
		}
		return out.String()
	})
}

// dbtProject is a copy of the folder dbt, since dbt writes into its project.
type dbtProject struct {
	program, dir string
	env          []string
}

func newDbtProject(t *testing.T, program string, s server) dbtProject {
	u, err := url.Parse(string(s))
	if err != nil {
		t.Fatal(err)
	}
	password, _ := u.User.Password()
	p := dbtProject{program: program, dir: t.TempDir()}
	p.env = []string{
		"PGHOST=" + u.Hostname(), "PGPORT=" + u.Port(), "PGUSER=" + u.User.Username(), "PGPASSWORD=" + password, "PGDATABASE=" + u.Path[1:],
		"DBT_PROJECT_DIR=" + p.dir, "DBT_PROFILES_DIR=" + p.dir, "DBT_VERSION_CHECK=false", "DO_NOT_TRACK=1",
	}
	if err := os.CopyFS(p.dir, os.DirFS("dbt")); err != nil {
		t.Fatal(err)
	}
	return p
}

// statuses runs a command, and returns how each of its seeds, models or tests has ended.
func (p dbtProject) statuses(t *testing.T, command string) (all []string) {
	run(t, p.env, p.program, strings.Fields(command)...)
	var outcome struct {
		Results []struct {
			ID     string `json:"unique_id"`
			Status string
		}
	}
	p.read(t, "run_results.json", &outcome)
	for _, r := range outcome.Results {
		all = append(all, r.ID+" "+r.Status)
	}
	slices.Sort(all)
	return all
}

func (p dbtProject) read(t *testing.T, artifact string, into any) {
	text, err := os.ReadFile(filepath.Join(p.dir, "target", artifact))
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}
