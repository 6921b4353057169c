//go:build integration

package real

import (
	"errors"
	"fmt"
	"strings"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

// useActorTables reads in SQL the states that any build has stored. A view of them and a worker with options store what the release
// does not know, so both wait for the end of the upgrade.
func useActorTables(u *featureUse) func() {
	u.user().do("", "topic", "create", u.name+".in", "--partitions", "3")
	run := func(statement string) (string, error) {
		out, err := u.user().command("sql", "--quiet", "--output", "json", "-e", "SET 'dialect' = 'postgres';"+statement).CombinedOutput()
		return string(out), err
	}
	expectStates := func(from string) {
		u.expect([]string{fmt.Sprintf(`{"actors":%d,"messages":%d}`, saleKeys, len(u.written))}, func() []string {
			out, _ := run("SELECT count(*) AS actors, sum(state::int) AS messages FROM " + from) // an error is no match
			return []string{strings.TrimSpace(out)}
		})
	}
	return func() {
		u.withWorker(rawworker.Count, func(await func(least, most int)) {
			u.produce(u.name + ".in")
			await(len(u.written)/saleKeys, len(u.written)/saleKeys)
			table, view := u.name+".counter", u.name+"_view"
			if listed, _ := run("SELECT table_schema FROM information_schema.tables"); !strings.Contains(listed, `"`+u.name+`"`) {
				return // the release has no such tables
			}
			expectStates(table)
			out, err := run(fmt.Sprintf("CREATE MATERIALIZED VIEW IF NOT EXISTS %s AS SELECT * FROM %s", view, table))
			isHeld := err != nil
			if isHeld && !strings.Contains(out, "until the upgrade of the cluster is finished") {
				u.t.Fatalf("a view of %s: %s", table, out)
			}
			u.t.Logf("%s is read in SQL; the upgrade is open: %t", table, isHeld)
			if !isHeld {
				expectStates(view)
			}
			u.registerWithOptions(isHeld)
		})
	}
}

func (u *featureUse) registerWithOptions(isHeld bool) {
	r := rawworker.Registration(u.name+"_options", "1")
	r.Types[0].Inputs, r.Types[0].InputOptions = []string{u.name}, []*apiv1.WorkerInput{{Topic: u.name, ValueField: "k"}}
	worker, err := rawworker.Connect(u.t.Context(), u.node().GRPC(), r)
	if worker != nil {
		worker.Kill()
	}
	if isHeld && !errors.Is(err, fault.UnsupportedVersion) || !isHeld && err != nil {
		u.t.Fatalf("a worker with options, while the upgrade is open (%t): %v", isHeld, err)
	}
}
