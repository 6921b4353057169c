package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
)

// adHoc is the one of eightQueries that runs without a view.
const adHoc = "adhoc"

// eightQueries are compared with DuckDB. The numbers of groups are those of a million events.
var eightQueries = []nexmarkQuery{
	{name: adHoc, text: "SELECT channel, count(*) AS n, sum(price) AS total FROM bid GROUP BY channel"},
	{name: "filtered", text: "SELECT auction, bidder, price FROM bid WHERE auction % 123 = 0"},
	{name: "projected", text: "SELECT auction, bidder, price * 2 AS doubled, channel FROM bid"},
	{name: "groups10k", text: "SELECT channel, count(*) AS n, sum(price) AS total FROM bid GROUP BY channel"},
	{name: "groups60k", text: "SELECT auction, count(*) AS n, max(price) AS highest FROM bid GROUP BY auction"},
	{name: "groups430k", text: "SELECT price - price % 4 AS band, count(*) AS n, max(bidder) AS newest FROM bid GROUP BY 1"},
	{name: "joined", text: "SELECT category, count(*) AS n, sum(price) AS total FROM bid JOIN auction a ON auction = a.id GROUP BY category"},
	{name: "top3", text: "SELECT auction, price FROM " +
		"(SELECT auction, price, row_number() OVER (PARTITION BY auction ORDER BY price DESC) AS place FROM bid) q WHERE place <= 3"},
}

// digest stands for the rows of a result, in any order.
type digest struct{ rows, sum uint64 }

func (d *digest) add(row []byte) { d.rows, d.sum = d.rows+1, d.sum+uint64(crc32.ChecksumIEEE(row)) }

// compareWithDuckDB runs each query on DuckDB and on each binary in turn.
func (b *bench) compareWithDuckDB(builds []*bench) {
	for _, q := range eightQueries {
		if !b.selected.MatchString("eight/" + q.name) {
			continue
		}
		for n := range b.Repetitions {
			want, cpu := b.onDuckDB(q)
			b.out.Add("duckdb/"+q.name, n, map[string]float64{"cpu_s": cpu.Seconds(), "rows": float64(want.rows)})
			for _, build := range builds {
				got, cpu := build.onNode(q)
				if got != want {
					b.t.Fatalf("INVALID: %s/%s has the result %+v, and DuckDB %+v", build.name, q.name, got, want)
				}
				b.out.Add(build.name+"/"+q.name, n, map[string]float64{"cpu_s": cpu.Seconds()})
			}
		}
	}
}

func (b *bench) onNode(q nexmarkQuery) (digest, time.Duration) {
	if q.name != adHoc {
		cpu, _ := b.buildView(q)
		defer b.exec("DROP MATERIALIZED VIEW " + q.name)
		return b.digestOf("SELECT * FROM " + q.name), cpu
	}
	defer b.profile(q.name)()
	before := b.cpu(b.node.Pid())
	result := b.digestOf(q.text)
	return result, b.cpu(b.node.Pid()) - before
}

func (b *bench) digestOf(text string) (d digest) {
	rows, err := b.conn.Query(b.ctx, text, pgx.QueryExecModeSimpleProtocol)
	b.check(err)
	for rows.Next() {
		d.add(bytes.Join(rows.RawValues(), []byte(",")))
	}
	b.check(rows.Err())
	return d
}

func (b *bench) onDuckDB(q nexmarkQuery) (d digest, _ time.Duration) {
	b.writeEventFiles()
	script := "SET threads = 1; SET autoinstall_known_extensions = false;"
	for name, columns := range nexmarkStreams {
		typed := strings.NewReplacer(", ", "', ", " ", ": '").Replace(columns) + "'"
		script += fmt.Sprintf("CREATE VIEW %s AS FROM read_ndjson('%[1]s.json', columns = {%s});", name, typed)
	}
	command := exec.CommandContext(b.ctx, "duckdb", "-c", script+"COPY ("+q.text+") TO 'result.csv' (HEADER false)")
	command.Dir = b.dir
	if text, err := command.CombinedOutput(); err != nil {
		b.t.Fatalf("run DuckDB, which `.ci/install duckdb` installs: %v: %s", err, text)
	}
	result, err := os.ReadFile(filepath.Join(b.dir, "result.csv"))
	b.check(err)
	for line := range bytes.Lines(result) {
		d.add(bytes.TrimSuffix(line, []byte("\n")))
	}
	return d, command.ProcessState.UserTime() + command.ProcessState.SystemTime()
}

// writeEventFiles writes the values of each topic as the lines of a file, once.
func (b *bench) writeEventFiles() {
	if _, err := os.Stat(filepath.Join(b.dir, "bid.json")); err == nil {
		return
	}
	files := map[string][]byte{}
	b.eachEvent(func(e event.Event) {
		r := recordOf(e)
		files[r.Topic] = append(append(files[r.Topic], r.Value...), '\n')
	})
	for topic, lines := range files {
		b.check(os.WriteFile(filepath.Join(b.dir, topic+".json"), lines, 0o600))
	}
}

// meanRatio prints the ratios of two engines for the queries that both have run, and their geometric mean.
func (b *bench) meanRatio(queries []nexmarkQuery, figure, engine, other string) {
	var sum, n float64
	for _, q := range queries {
		ours, theirs := engine+"/"+q.name, other+"/"+q.name
		if b.out.MedianOf(ours, figure) > 0 && b.out.MedianOf(theirs, figure) > 0 {
			sum, n = sum+math.Log(b.out.Ratio(figure, ours, theirs, "")), n+1
		}
	}
	if n > 0 {
		b.out.Note("geometric mean of %.0f queries, %s / %s: %s %.2f", n, engine, other, figure, math.Exp(sum/n))
	}
}
