package main

import "fmt"

// answerSuites compare SQL on captured tables with their databases, and with release 0.3.0.
func answerSuites(z *sizes) []step {
	const folders = "topology/sql/... cluster/statements/... cluster/connectors/capture cluster/connectors/postgres " +
		"cluster/connectors/mysql tests/connect"
	random := func(system string) goTest {
		args := []string{fmt.Sprint("-seed=", z.seed), "-rounds=" + z.count("ANSWER_ROUNDS", 16, 120)}
		return goTest{packages: "./tests/connect", run: "^TestRandomAnswers$/^" + system + "$", args: args}
	}
	return []step{
		suite("answers/postgres", 90, folders, []string{"postgres"}, random("postgres")),
		suite("answers/mariadb", 90, folders, []string{"mariadbd"}, random("mariadb")),
		suite("answers/cases", 85, folders, databases, goTest{packages: "./tests/connect", run: names("Answers")}),
		suite("released/views", 90, folders, append([]string{"commit/" + release3}, databases...),
			goTest{packages: "./tests/connect", run: names("ReleasedViews")}),
	}
}
