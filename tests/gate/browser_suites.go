package main

import "os"

// browserSuites divides the tests of the console. browser/pages has all that no other part names.
func browserSuites() []step {
	const (
		console = "cluster/gateway/http/console/... cluster/gateway/http/api/... tests/browser "
		feed    = "cluster/observe/live cluster/observe/sampler"
		editors = "cluster/gateway/http/ksql cluster/gateway/http/connect cluster/worker docs/start/tutorial.md"

		sql    = "SQL|QueryPage|ConnectorForm|TutorialInTheConsole|SnapshotProgress"
		repair = "BlockedActor|ActorCommand|ActorButtons|ActorMethods"
		nodes  = "DemoMoves|MemberGoesAndComes|AnotherMemberIsGone|ReadmeScreenshot|ManyTopics"
	)
	part := func(name string, seconds int, folders string, t goTest, needs ...string) step {
		t.dir, t.packages = "tests/browser", "."
		return suite("browser/"+name, seconds, console+folders, append([]string{"modules/tests/browser", "chromium"}, needs...), t)
	}
	// The sets of sights are divided by their initials, so that a new one is in some part.
	looks := func(name, initials string) step {
		axe := "-axe=" + os.Getenv("FOREIGN_CLIENTS") + "/axe/axe.min.js"
		return part(name, 80, "", goTest{run: "^TestLooks$/^" + initials, args: []string{axe}}, "npm", "clients/axe")
	}
	natsJS := "-nats-js=" + os.Getenv("CI_TOOLS") + "/node/browser"
	return []step{
		part("pages", 80, feed, goTest{skip: names("Costs", "Looks", "Admin", "WhyItIsSlow", "NATSOverWebSocket", sql, nodes, repair)}),
		part("actors", 60, "cluster/internal/calls cluster/app/drawing cluster/gateway/http/actorapi", goTest{run: names(repair)}),
		part("sql", 80, editors, goTest{run: names(sql)}, "postgres"),
		part("admin", 60, "", goTest{run: names("Admin")}),
		part("nodes", 60, feed, goTest{run: names(nodes)}),
		part("history", 80, feed, goTest{run: names("WhyItIsSlow")}),
		suite("browser/nats", 20, "cluster/gateway/nats tests/browser/...", []string{"modules/tests/browser", "chromium", "npm", "node/browser"},
			goTest{dir: "tests/browser", packages: ".", run: names("NATSOverWebSocket"), args: []string{natsJS}}),
		looks("looks-1", "[ab]"), looks("looks-2", "[c-p]"), looks("looks-3", "[^a-p]"),
		// These measure, and assert nothing about a change.
		onlyFull(part("costs", 0, "", goTest{run: names("Costs"), args: []string{"-measure"}})),
	}
}
