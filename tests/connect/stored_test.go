//go:build integration

package connect

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: connectors that a release has stored continue from their offsets, and that release can continue from those of this build.
// Method: the release copies tables and a compacted topic, and is killed; this build takes its directory, and hands it back.
func TestStoredByRelease(t *testing.T) { harness.SinceRelease(t, "0.2.0", storedBy) }

func storedBy(t *testing.T, r harness.Release) {
	release := harness.EarlierProgram(t, r.Commit, "./cmd/millstream-full")
	w := newWorldOf(t, release)
	var pipelines []*pipeline
	for _, s := range onBoth {
		p := w.newPipeline(t, s, s.database(t))
		p.from.Exec(t, plainTable+";"+twoRows)
		p.to.Exec(t, plainTable)
		p.begin()
		pipelines = append(pipelines, p)
	}
	db, producer := servers.Postgres(t), w.client(t)
	if _, err := w.admin.CreateTopic(t.Context(), 1, -1, map[string]*string{"cleanup.policy": new("compact")}, "latest"); err != nil {
		t.Fatal(err)
	}
	appending := settings{"name": "latest", "connector.class": "sql-sink", "connection.url": db.URL(), "topics": "latest"}
	// Only a sink that 0.2.0 has stored may append a compacted topic without saying so, and gets a warning for it.
	legacy := r.Version == "0.2.0"
	if !legacy {
		appending["insert.mode"] = "insert"
	}
	w.create(t, appending)
	session, uncommitted := db.Session(t), map[*pipeline]bool{}
	for i, binary := range []string{release, harness.Binary(t), release, harness.Binary(t)} {
		if i%2 == 1 { // the release is about to be killed
			await(t, pipelines[0].hasCommitted, "the commit of one sink")
			uncommitted[pipelines[1]] = uncommitted[pipelines[1]] || !pipelines[1].hasCommitted()
		}
		if i > 0 {
			w.node.Kill()
			w.binary = binary
			w.start()
		}
		if err := producer.ProduceSync(t.Context(), keyed("latest", "k", `{"n":1}`)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		await(t, func() bool { rows, _ := session.Try("SELECT n FROM latest"); return len(rows) == i+1 }, "%d rows", i+1)
		for _, p := range pipelines {
			p.awaitEqual("t")
			p.from.Exec(t, fmt.Sprintf("INSERT INTO t VALUES (%d, 'x')", 10+i))
			p.awaitEqual("t")
			if n := w.count(p.to.Name + "." + p.space + ".t"); n != 3+i {
				t.Errorf("%s has %d records behind build %d", p.name, n, i)
			}
			if binary != release || !legacy { // it has stored what 0.2.0 does not know
				await(t, func() bool {
					_, offsets := w.call("GET", "/connectors/"+p.source["name"]+"/offsets", nil)
					return strings.Contains(string(offsets), `"table//`+p.space)
				}, "the standing of the table")
			}
		}
	}
	if legacy {
		await(t, func() bool { return strings.Contains(fmt.Sprint(w.trouble(appending)), "a new row for each change") }, "the warning")
	}
	for _, p := range pipelines {
		p.awaitUpgraded(uncommitted[p])
		p.from.Exec(t, "ALTER TABLE t ADD n int DEFAULT 1")
		p.awaitTrouble("added with a default")
		w.node.Kill()
		w.start()
		p.awaitTrouble("added with a default")
		p.snapshot(report.Snapshot{Table: "t", Dismiss: true})
		p.awaitUpgraded(uncommitted[p])
	}
}

// hasCommitted reports whether the sink has committed all records of table t.
func (p *pipeline) hasCommitted() bool {
	topic := p.to.Name + "." + p.space + ".t"
	offsets, _ := p.admin.FetchOffsets(p.t.Context(), runner.Group(p.sink["name"]))
	committed := 0
	for _, o := range offsets[topic] {
		committed += int(max(0, o.At))
	}
	return committed == p.count(topic)
}

// awaitUpgraded allows one warning, if a release was killed before its sink's commit. Without a commit in the records' leader epoch, the
// node looks exactly like an older snapshot that the release has started and written to.
func (p *pipeline) awaitUpgraded(uncommitted bool) {
	p.t.Helper()
	var said lazy
	await(p.t, func() bool {
		ofSink := slices.DeleteFunc(p.trouble(p.sink), func(text string) bool {
			return uncommitted && strings.Contains(text, "no note of sending")
		})
		said.text = strings.Join(append(p.trouble(p.source), ofSink...), "\n")
		return said.text == ""
	}, "a clean status: %v", &said)
}
