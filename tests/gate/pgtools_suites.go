package main

// postgresToolSuites run PostgreSQL's tools against a node and against PostgreSQL. A step installs only its own tools.
func postgresToolSuites() []step {
	const folders = "cluster/gateway/postgres/... cluster/statements topology/sql/pgcatalog topology/sql/syntax tests/pgtools/..."
	part := func(name string, seconds int, needs []string, words ...string) step {
		return suite("pgtools/"+name, seconds, folders, append(needs, "postgres"), goTest{packages: "./tests/pgtools", run: names(words...)})
	}
	dbt := []string{"debian-python", "python/dbt"}
	guide := part("dbt-guide", 90, dbt, "GuideToDbt")
	guide.folders = append(guide.folders, "docs/start/dbt.md", "cmd/examples/dbt/...", "cluster/connectors/postgres")
	return []step{
		part("programs", 20, nil, "Dump", "Psql", "Comparison", "CopyRefuses"),
		part("python", 30, []string{"python-venv", "python/pgtools"}, "Polars", "ADBC", "Pgcli"),
		part("duckdb", 10, []string{"python-venv", "python/duckdb"}, "DuckDB"),
		part("load", 40, nil, "LargeCopy"),
		part("node", 15, []string{"npm", "node/pgtools"}, "Sequelize", "TypeORM"),
		part("dbt", 150, dbt, "Dbt"),
		guide,
	}
}
