package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/nexmark/event"
)

// sideRows is the size of q13's table.
const sideRows = 10_000

func (b *bench) nexmark() {
	b.load()
	builds := []*bench{b}
	if b.baseline != "" {
		other := *b
		other.name, other.binary, other.node, other.profiles = "baseline", b.baseline, nil, ""
		other.startNode()
		defer other.stopNode()
		other.load()
		builds = append(builds, &other)
	}
	for n := range b.Repetitions {
		b.scan(n)
		for _, q := range nexmarkQueries {
			for _, build := range builds {
				if b.selected.MatchString("millstream/" + q.name) {
					b.out.Add(build.name+"/"+q.name, n, build.view(q))
				}
			}
		}
	}
	b.compareWithDuckDB(builds)
	b.runFlink()
}

func (b *bench) kafka(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.node.Kafka))...)
	b.check(err)
	return client
}

func (b *bench) load() {
	for name, columns := range nexmarkStreams {
		b.exec("CREATE STREAM " + name + " (" + columns + timeColumns + ") WITH (PARTITIONS = 2)")
	}
	b.exec("CREATE TABLE side_input (id BIGINT PRIMARY KEY, label VARCHAR) WITH (PARTITIONS = 2, KEY_FORMAT = 'JSON')")
	client := b.kafka(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	written := kgo.AbortingFirstErrPromise(client)
	for id := range sideRows {
		r := &kgo.Record{Topic: "side_input", Key: fmt.Append(nil, id), Value: fmt.Appendf(nil, `{"id":%d,"label":"%[1]d"}`, id)}
		client.Produce(b.ctx, r, written.Promise())
	}
	b.eachEvent(func(e event.Event) { client.Produce(b.ctx, recordOf(e), written.Promise()) })
	b.check(written.Err())
}

func (b *bench) eachEvent(see func(event.Event)) {
	g := event.Defaults(1)
	if b.Quick {
		g.Rate = 100 // so that there are several windows
	}
	for n := range int64(b.events) {
		see(g.At(n))
	}
}

// recordOf may use %q, because the generator's texts are printable ASCII.
func recordOf(e event.Event) *kgo.Record {
	text := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000") }
	record := func(topic, extra, fields string, values ...any) *kgo.Record {
		values = append(values, text(e.TimeMs), extra)
		return &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "{"+fields+`,"date_time":%q,"extra":%q}`, values...)}
	}
	switch p, a, bid := e.Person, e.Auction, e.Bid; e.Kind {
	case event.KindPerson:
		return record("person", p.Extra, `"id":%d,"name":%q,"email_address":%q,"credit_card":%q,"city":%q,"state":%q`,
			p.ID, p.Name, p.Email, p.CreditCard, p.City, p.State)
	case event.KindAuction:
		return record("auction", a.Extra,
			`"id":%d,"item_name":%q,"description":%q,"initial_bid":%d,"reserve":%d,"expires":%q,"seller":%d,"category":%d`,
			a.ID, a.ItemName, a.Description, a.InitialCents, a.ReserveCents, text(a.ExpiresMs), a.Seller, a.Category)
	default:
		return record("bid", bid.Extra, `"auction":%d,"bidder":%d,"price":%d,"channel":%q,"url":%q`,
			bid.Auction, bid.Bidder, bid.Cents, bid.Channel, bid.URL)
	}
}

func (b *bench) scan(repetition int) {
	if !b.selected.MatchString("scan") {
		return
	}
	defer b.profile("scan")()
	before := b.cpu(b.node.Pid())
	bids := b.number("SELECT sum(n)::bigint FROM (SELECT channel, count(*) AS n FROM bid GROUP BY channel HAVING sum(price) > 0) q")
	b.out.Add("scan", repetition, map[string]float64{"records_per_cpu_s": perCPUSecond(bids, b.cpu(b.node.Pid())-before)})
}

// buildView runs a query as a materialized view until it has caught up. The CPU time includes the node's stop, at which it writes the
// state that it has only in memory.
func (b *bench) buildView(q nexmarkQuery) (cpu time.Duration, peakMegabytes float64) {
	b.restartNode()
	pid, idle, profiled := b.node.Pid(), 0, b.profile(q.name)
	before := b.cpu(pid)
	b.exec("CREATE MATERIALIZED VIEW " + q.name + " AS " + q.text)
	peak := b.peakMegabytes(pid, q.name, func() bool {
		if idle++; !b.caughtUp() {
			idle = 0
		}
		return idle == idlePolls
	})
	profiled()
	stopped := b.node
	b.restartNode()
	b.await(q.name+" after a restart", b.caughtUp)
	return stopped.UsedCPU() - before, peak
}

func (b *bench) view(q nexmarkQuery) map[string]float64 {
	cpu, peak := b.buildView(q)
	figures := map[string]float64{"events_per_cpu_s": perCPUSecond(b.events, cpu), "memory_mb": peak}
	if b.Quick && !q.clock {
		want := b.number("SELECT count(*) FROM (" + q.text + ") q")
		b.await(fmt.Sprint(want, " rows in ", q.name), func() bool { return b.number("SELECT count(*) FROM "+q.name) == want })
	}
	figures["rows"] = b.rowsOf(q.name)
	b.exec("DROP MATERIALIZED VIEW " + q.name)
	return figures
}

// rowsOf counts the rows that the records of a topic add up to.
func (b *bench) rowsOf(topic string) float64 {
	client := b.kafka(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.ctx, timeLimit)
	defer cancel()
	listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	b.check(errors.Join(err, listed.Error()))
	ends, keys, keyless := listed[topic], map[string]bool{}, 0
	maps.DeleteFunc(ends, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	for len(ends) > 0 {
		fetched := client.PollFetches(ctx)
		b.check(fetched.Err())
		for r := range fetched.RecordsAll() {
			switch {
			case r.Attrs.IsControl():
			case r.Key == nil:
				keyless++
			case r.Value == nil:
				delete(keys, string(r.Key))
			default:
				keys[string(r.Key)] = true
			}
			if r.Offset+1 >= ends[r.Partition].Offset {
				delete(ends, r.Partition)
			}
		}
	}
	return float64(keyless + len(keys))
}

func (b *bench) nexmarkRatios() {
	for _, other := range []string{"flink", "baseline"} {
		for _, q := range nexmarkQueries {
			ours, theirs := "millstream/"+q.name, other+"/"+q.name
			bothHaveRun := b.out.MedianOf(ours, "memory_mb") > 0 && b.out.MedianOf(theirs, "memory_mb") > 0
			if bothHaveRun && !q.clock && b.out.MedianOf(ours, "rows") != b.out.MedianOf(theirs, "rows") {
				b.out.Note("INVALID: %s and %s differ in their number of rows", ours, theirs)
			}
		}
		b.meanRatio(nexmarkQueries, "memory_mb", "millstream", other)
		b.meanRatio(nexmarkQueries, "events_per_cpu_s", "millstream", other)
	}
	b.meanRatio(eightQueries, "cpu_s", "baseline", "duckdb")
	b.meanRatio(eightQueries, "cpu_s", "millstream", "duckdb")
}
