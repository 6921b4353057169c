//go:build integration

package connect

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers"
)

// system is a kind of database.
type system struct {
	name     string
	database func(testing.TB) *servers.Database
	postgres bool
}

var (
	postgres       = system{"postgres", servers.Postgres, true}
	newestPostgres = system{"postgres-newest", servers.NewestPostgres, true}
	mariadb        = system{"mariadb", servers.MariaDB, false}
	mysql          = system{"mysql", servers.MySQL, false}
)

// pipeline is change capture of one database, and sql-sink into another of the same system.
type pipeline struct {
	*world
	system

	t            *testing.T
	from, to     *servers.Database
	source, sink settings
	space        string
}

// newPipeline has its settings, and has not made the connectors yet.
func (w *world) newPipeline(t *testing.T, s system, from *servers.Database) *pipeline {
	t.Helper()
	p := &pipeline{world: w, system: s, t: t, from: from, to: s.database(t), space: from.Name}
	prefix := p.to.Name
	p.source = settings{
		"name": prefix + "-in", "connector.class": "mysql-cdc", "database.hostname": "127.0.0.1", "database.port": from.Port,
		"database.user": from.User, "database.password": servers.DatabasePassword, "topic.prefix": prefix, "table.poll.interval.ms": "200",
	}
	if s.postgres {
		p.source["connector.class"], p.source["database.dbname"], p.space = "postgres-cdc", from.Name, "public"
	} else {
		p.source["database.include.list"] = from.Name
	}
	p.sink = settings{
		"name": prefix + "-out", "connector.class": "sql-sink", "connection.url": p.to.URL(), "topics.regex": prefix + `\..*`,
		"transforms": "name", "transforms.name.type": "RegexRouter", "transforms.name.regex": `.*\.(\w+)`, "transforms.name.replacement": "$1",
	}
	return p
}

// begin makes the connectors, which are deleted with the test.
func (p *pipeline) begin() {
	p.t.Helper()
	p.t.Cleanup(func() {
		for _, c := range []settings{p.source, p.sink} {
			p.call("DELETE", "/connectors/"+c["name"], nil)
		}
	})
	p.create(p.t, p.source, p.sink)
}

// with adds settings that are written as "key=value key=value".
func (s settings) with(text string) settings {
	s = maps.Clone(s)
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		s[key] = value
	}
	return s
}

func (w *world) status(name string) (s report.Status) {
	_, answer := w.call("GET", "/connectors/"+name+"/status", nil)
	_ = json.Unmarshal(answer, &s) // a node that is down returns nothing
	return s
}

// trouble is all that the status of connectors says is wrong now.
func (w *world) trouble(connectors ...settings) (all []string) {
	for _, c := range connectors {
		for _, task := range w.status(c["name"]).Tasks {
			all = append(all, task.Warnings...)
			if task.State == report.Failed || !task.FailingSince.IsZero() || task.DeadLetters > 0 {
				all = append(all, task.LastError)
			}
		}
	}
	return all
}

// awaitTrouble waits until one message of the status has all these words.
func (p *pipeline) awaitTrouble(words ...string) {
	p.t.Helper()
	var said lazy
	await(p.t, func() bool {
		all := p.trouble(p.source, p.sink)
		said.text = strings.Join(all, "\n")
		return slices.ContainsFunc(all, func(text string) bool {
			return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
		})
	}, "the status to say %q: %v", words, &said)
}

func (p *pipeline) awaitNoTrouble() {
	p.t.Helper()
	var said lazy
	await(p.t, func() bool {
		said.text = strings.Join(p.trouble(p.source, p.sink), "\n")
		return said.text == ""
	}, "a clean status: %v", &said)
}

// snapshot asks for a table to be read again.
func (p *pipeline) snapshot(r report.Snapshot) {
	p.t.Helper()
	r.Table = p.space + "." + r.Table
	if status, answer := p.call("POST", "/connectors/"+p.source["name"]+"/snapshot", r); status/100 != 2 {
		p.t.Fatalf("%d %s", status, answer)
	}
}

// rowsDiffer describes the first row that only one side has; "" where both have the same.
func rowsDiffer(want, got [][]string) string {
	counts := map[string]int{}
	for sign, rows := range map[int][][]string{1: want, -1: got} {
		for _, row := range rows {
			counts[strings.Join(row, "\x00")] += sign
		}
	}
	var lacking, extra []string
	for _, row := range slices.Sorted(maps.Keys(counts)) {
		if counts[row] > 0 && lacking == nil {
			lacking = strings.Split(row, "\x00")
		} else if counts[row] < 0 && extra == nil {
			extra = strings.Split(row, "\x00")
		}
	}
	if lacking == nil && extra == nil {
		return ""
	}
	for i := 1; i < len(lacking) && len(extra) == len(lacking) && lacking[0] == extra[0]; i++ {
		if lacking[i] != extra[i] {
			return fmt.Sprintf("column %d of row %.20s is %.200q, not %.200q", i, lacking[0], extra[i], lacking[i])
		}
	}
	return fmt.Sprintf("%d rows for %d; it lacks %.40q, and has %.40q", len(got), len(want), lacking, extra)
}

// differs compares a table, or the rest of a query after SELECT, as the server writes it on both sides.
func (p *pipeline) differs(table string) string {
	p.t.Helper()
	query := "SELECT " + table
	if !strings.Contains(table, " FROM ") {
		query = "SELECT * FROM " + table
	}
	s := p.to.Session(p.t)
	defer s.Close()
	got, err := s.Try(query)
	if err != nil {
		return err.Error()
	}
	return rowsDiffer(p.from.Rows(p.t, query), got)
}

func (p *pipeline) awaitEqual(tables ...string) {
	p.t.Helper()
	for _, table := range tables {
		var why lazy
		var failed time.Time
		await(p.t, func() bool {
			why.text = p.differs(table)
			// A problem that the status has reported for long will not clear by itself.
			if trouble := p.trouble(p.source, p.sink); why.text == "" || trouble == nil {
				failed = time.Time{}
			} else if failed.IsZero() {
				failed = time.Now()
			} else if time.Since(failed) > timeLimit/3 {
				p.t.Fatalf("%s: %s; the status says %q", table, why.text, trouble)
			}
			if why.text == "" {
				return true
			}
			_, source := p.call("GET", "/connectors/"+p.source["name"]+"/status", nil)
			_, sink := p.call("GET", "/connectors/"+p.sink["name"]+"/status", nil)
			why.text += fmt.Sprintf("\n%s%s", source, sink)
			return false
		}, "the copy of %s: %v", table, &why)
	}
}

// Goal: the comparison finds each kind of fault. Method: a negative control with a changed value, a lost row and a repeated one.
func TestRowsDifferFindsFaults(t *testing.T) {
	want := [][]string{{"1", "a"}, {"2", "b"}}
	for _, got := range [][][]string{{{"1", "a"}, {"2", "c"}}, want[:1], append(want[:2:2], want[0])} {
		if rowsDiffer(want, got) == "" {
			t.Errorf("%q passes", got)
		}
	}
	if why := rowsDiffer(want, [][]string{want[1], want[0]}); why != "" {
		t.Error(why)
	}
}
