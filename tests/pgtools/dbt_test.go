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

// Goal: a model that would be a copy of rows fails with advice that works, and harms nothing. Method: each kind, also in the schema public
// and in place of a view. Then follow the advice.
func TestDbtTableModels(t *testing.T) {
	node, _ := startShops(t)
	p := newDbtProject(t, installed(t, "python/dbt", "bin/dbt"), node)
	const query = "select id from public.customers"
	p.write(t, "macros/schema.sql", "{% macro generate_schema_name(custom, node) %}{{ custom or target.schema }}{% endmacro %}")
	p.write(t, "models/copies/schema.yml", "models: [{name: contracted, columns: [{name: id, data_type: bigint}]}]")
	models := map[string]string{
		"whole": "'table'", "in_public": "'table', schema='public'", "was_view": "'table'", "contracted": "'table', contract={'enforced': true}",
		"appended": "'incremental'", "merged": "'incremental', unique_key='id'", "was_materialized": "'incremental'",
	}
	for name, config := range models {
		p.write(t, "models/copies/"+name+".sql", "{{ config(materialized="+config+") }}"+query)
	}
	node.psql(t, "-c", "CREATE SCHEMA analytics", "-c", "CREATE VIEW analytics.was_view AS "+query,
		"-c", "CREATE MATERIALIZED VIEW analytics.was_materialized AS "+query)
	// With a contract, dbt first creates an empty table, which its next run drops.
	const relations = "SELECT relname, relkind FROM pg_class WHERE relname <> 'contracted__dbt_tmp' ORDER BY 1"
	before := node.psql(t, "-Atc", relations)

	run(t, p.env, "sh", "-c", `! "$0" run --select copies`, p.program)
	results := p.results(t)
	for _, r := range results {
		if r.Status != "error" || !strings.Contains(r.Message, "materialized = 'materialized_view' or 'view'") {
			t.Errorf("%s: %s: %s", r.ID, r.Status, r.Message)
		}
	}
	if after := node.psql(t, "-Atc", relations); len(results) != len(models) || after != before {
		t.Errorf("%d models have run: %s", len(results), difference(after, before, "was_view"))
	}

	for name := range models {
		p.write(t, "models/copies/"+name+".sql", "{{ config(materialized='materialized_view') }}"+query)
	}
	p.statuses(t, "run --select copies")
	for name := range models {
		if got := node.psql(t, "-qAt", "-c", "FLUSH", "-c", "SELECT count(*) FROM analytics."+name); got != "3\n" {
			t.Errorf("%s has %s rows", name, got)
		}
	}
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

func (p dbtProject) write(t *testing.T, name, text string) {
	ok(t, os.MkdirAll(filepath.Join(p.dir, filepath.Dir(name)), 0o700))
	ok(t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
}

// statuses runs a command, and returns how each of its seeds, models or tests has ended.
func (p dbtProject) statuses(t *testing.T, command string) (all []string) {
	run(t, p.env, p.program, strings.Fields(command)...)
	for _, r := range p.results(t) {
		all = append(all, r.ID+" "+r.Status)
	}
	slices.Sort(all)
	return all
}

type dbtResult struct {
	ID              string `json:"unique_id"`
	Status, Message string
}

// results returns those of the last command.
func (p dbtProject) results(t *testing.T) []dbtResult {
	var outcome struct{ Results []dbtResult }
	p.read(t, "run_results.json", &outcome)
	return outcome.Results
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
