package main

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/raw"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// trial is one way to drive servers.
type trial struct {
	name  string
	only  []string // servers, where not all are driven
	own   []peer   // subjects beside, or instead of, the servers
	alone bool     // without the servers
	three bool     // clusters of three are driven, not single servers
	acks  bool     // readers acknowledge each record; only for those that speak NATS
	tool  bool     // kafka-producer-perf-test writes, in the place of how
	load  drive.Load
	how   func(context.Context, drive.Server, drive.Load) (map[string]float64, error)
	other func(settings, peer) (map[string]float64, error) // in the place of load and how
	bars  []bar
	kafka []bar // the bars of the set kafka, whose subjects are those that they name
}

func (t trial) subject(s peer) string { return t.name + "/" + s.durability + "/" + s.name }

// barsOf are the trial's bars in a set.
func (t trial) barsOf(set string) []bar {
	if set == kafkaSet {
		return t.kafka
	}
	return slices.Concat(t.bars, t.kafka)
}

// subjects are those of the trial that are asked for and can be had.
func (t trial) subjects(c settings) []peer {
	if t.tool && noPerfTool() != "" {
		return nil
	}
	all := slices.Clone(t.own)
	switch {
	case t.three:
		all = append(all, c.threes()...)
	case !t.alone:
		all = append(all, c.servers()...)
	}
	return slices.DeleteFunc(all, func(s peer) bool {
		inSet := c.set != kafkaSet || slices.ContainsFunc(t.kafka, func(b bar) bool { return b.of == s.name || b.to == s.name })
		return !inSet || s.missing != "" || t.only != nil && !slices.Contains(t.only, s.name) || !c.only.MatchString(t.subject(s))
	})
}

// do drives one subject.
func (t trial) do(c settings, s peer) (figures map[string]float64, err error) {
	switch {
	case s.name == rawDisk:
		return c.rawSync(raw.Append, 4096, 2000)
	case s.name == rawAppends:
		return c.rawSync(raw.Direct, 1<<20, 500)
	case t.other != nil:
		return t.other(c, s)
	}
	l := t.load
	l.WarmUp, l.For = c.warmUp, c.seconds
	if l.Rate > 0 {
		l.Rate, l.For = c.rate, c.paced
	}
	l.Records = c.records / int64(l.Producers)
	if t.tool {
		t.how = c.perfTool.produce
		if s.name == kafkaFlush { // which is many times slower
			l.Records = max(l.Records/8, 1)
		}
	}
	err = c.serve(s, func(driven drive.Server) (err error) {
		if door, ok := driven.Door.(load.NATS); ok {
			door.Acks = t.acks
			driven.Door = door
		}
		if c.set == replicatedSet && s.isApache() {
			add := watchCompilers(&driven)
			defer func() { add(figures) }()
		}
		figures, err = t.how(context.Background(), driven, l)
		return err
	})
	if rate := figures["rate_per_s"]; rate > 0 && l.Rate == 0 && !l.OneByOne {
		figures["mb_per_s"] = rate * float64(l.ValueBytes) / 1e6
	}
	return figures, err
}

// What the disk itself does in the same run.
const (
	rawDisk    = "raw-fdatasync"     // with blocks of 4 KB
	rawAppends = "raw-fdatasync-1MB" // with blocks of 1 MB, past the page cache
)

// rawSync appends blocks of size bytes to a plain file and makes each durable.
func (c settings) rawSync(write func(string, int, int, uint64) ([]time.Duration, error), size, blocks int) (map[string]float64, error) {
	if c.Quick {
		blocks /= 100
	}
	took, err := write(filepath.Join(c.Dir, "raw"), size, blocks, 1)
	if err != nil {
		return nil, err
	}
	var all time.Duration
	for _, d := range took {
		all += d
	}
	figures := map[string]float64{"mb_per_s": float64(size*blocks) / 1e6 / all.Seconds()}
	measure.Latencies(figures, took)
	return figures, nil
}

// trials are those of the set.
func (c settings) trials() []trial {
	if c.set == replicatedSet {
		return replicatedTrials
	}
	return trials
}

var trials = []trial{
	{
		name: "start", other: settings.startUp, only: []string{millKafka, kafkaDefault, redisAlways, jsDefault},
		bars:  []bar{{figure: "ready_ms", of: millKafka, to: redisAlways}, {figure: "ready_ms", of: millKafka, to: jsDefault}},
		kafka: []bar{{figure: "ready_ms", of: millKafka, to: kafkaDefault}, {figure: "server_rss_mb", of: millKafka, to: kafkaDefault}},
	},
	{
		name: "produce/1KB/1x1", load: drive.Load{Producers: 1, ValueBytes: 1000}, how: drive.Produce,
		bars: slices.Concat(rates("1.0", "2.5", "30"), []bar{atMost("server_cpu_s_per_m", millKafka, 3.0), doors}, natsRates(1.2)),
		own:  []peer{{name: rawAppends, durability: fsync}}, kafka: append(kafkaRates(1), nearDisk),
	},
	{
		name: "produce/1KB/8x8", load: drive.Load{Producers: 8, ValueBytes: 1000}, how: drive.Produce,
		bars: slices.Concat(rates("1.2", "1.5", "15"), []bar{atMost("server_cpu_s_per_m", millKafka, 3.0), doors}, natsRates(1)),
		own:  []peer{{name: rawAppends, durability: fsync}}, kafka: append(kafkaRates(1), nearDisk),
	},
	{
		name: "produce/100B/1x1", load: drive.Load{Producers: 1, ValueBytes: 100}, how: drive.Produce,
		bars: append(rates("1.5", "1.7", ""), doors), kafka: kafkaRates(1.2),
	},
	{
		name: "produce/100B/8x8", load: drive.Load{Producers: 8, ValueBytes: 100}, how: drive.Produce,
		bars: append(rates("3", "2.2", ""), doors), kafka: kafkaRates(1.2),
	},
	{
		name: "publish-one/100B", load: drive.Load{Producers: 1, ValueBytes: 100, OneByOne: true}, how: drive.Produce,
		own: []peer{{name: rawDisk, durability: fsync}},
		bars: []bar{
			{figure: "p50_ms", of: millKafka, to: kfakeSync, most: 1.1},
			{figure: "p50_ms", of: millKafka, to: rawDisk, most: 3.5},
			{figure: "p50_ms", of: millKafka, to: jsAlways},
			{figure: "p50_ms", of: millGRPC, to: millKafka},
			{figure: "p50_ms", of: millNATS, to: jsAlways, most: 1},
		},
		kafka: []bar{
			{figure: "p50_ms", of: millKafka, to: rawDisk, most: 1.7},
			{figure: "p50_ms", of: millKafka, to: redisAlways, most: 1.3},
			{figure: "p50_ms", of: millLoose, to: kafkaDefault, most: 1},
			{figure: "p50_ms", of: millKafka, to: kafkaDefault}, {figure: "p50_ms", of: millKafka, to: kafkaFlush},
			{figure: "server_cpu_s_per_m", of: millKafka, to: kafkaDefault},
		},
	},
	{
		name: "consume/1KB/1x1", load: drive.Load{Producers: 1, ValueBytes: 1000}, how: drive.Consume,
		bars: []bar{
			{figure: "consume_per_s", of: millKafka, to: kfakeSync, least: 1.7},
			{figure: "consume_per_s", of: millKafka, to: redisSecond, least: 1.5},
			{figure: "consume_per_s", of: millKafka, to: jsDefault, least: 2.7},
			atMost("consume_cpu_s_per_m", millKafka, 0.9),
			{figure: "consume_per_s", of: millNATS, to: jsDefault},
		},
		kafka: []bar{
			{figure: "consume_per_s", of: millKafka, to: kafkaDefault, least: 1.2},
			{figure: "consume_cpu_s_per_m", of: millKafka, to: kafkaDefault, most: 1},
			{figure: "consume_per_s", of: millKafka, to: redisSecond, least: 1.7},
			{figure: "consume_per_s", of: millKafka, to: jsDefault, least: 1.8},
			{figure: "consume_per_s", of: millGRPC, to: millKafka, least: 0.9},
			{figure: "consume_per_s", of: millKafka, to: kafkaFlush},
		},
		only: []string{millKafka, millGRPC, millNATS, kfakeSync, redisSecond, jsDefault, kafkaDefault, kafkaFlush},
	},
	{
		name: "pull-acks/1KB/1x1", acks: true, load: drive.Load{Producers: 1, ValueBytes: 1000}, how: drive.Consume,
		bars: []bar{
			{figure: "consume_per_s", of: millNATS, to: jsDefault, least: 1.2},
			{figure: "consume_cpu_s_per_m", of: millNATS, to: jsDefault},
		},
		only: []string{millNATS, jsDefault},
	},
	{
		name: "end-to-end/1KB", load: drive.Load{Producers: 1, ValueBytes: 1000, Rate: 1}, how: drive.EndToEnd,
		bars: []bar{
			{figure: "p50_ms", of: millKafka, to: redisAlways, most: 0.75},
			{figure: "p99_ms", of: millKafka, to: kfakeSync, most: 0.7},
			{figure: "p50_ms", of: millGRPC, to: millKafka},
			{figure: "p50_ms", of: millLoose, to: redisSecond},
			{figure: "p50_ms", of: millLoose, to: jsDefault},
			{figure: "server_cpu_s_per_m", of: millKafka, to: redisAlways},
			{figure: "server_cpu_s_per_m", of: millKafka, to: kfakeSync},
			{figure: "p50_ms", of: millNATS, to: jsAlways}, {figure: "p50_ms", of: millNATS, to: jsDefault},
		},
		kafka: []bar{
			{figure: "p50_ms", of: millKafka, to: kafkaDefault, most: 1},
			{figure: "p99_ms", of: millKafka, to: kafkaDefault, most: 1.2},
			{figure: "p50_ms", of: millKafka, to: redisAlways, most: 0.9},
			{figure: "p50_ms", of: millKafka, to: kafkaFlush}, {figure: "p99_ms", of: millKafka, to: kafkaFlush},
			{figure: "p50_ms", of: millLoose, to: kafkaDefault}, {figure: "p99_ms", of: millLoose, to: kafkaDefault},
			{figure: "server_cpu_s_per_m", of: millKafka, to: kafkaDefault},
		},
	},
	{
		name: "three/1KB/1x1", three: true, load: drive.Load{Producers: 1, ValueBytes: 1000}, how: drive.Produce, bars: threes(),
	},
	{
		name: "three/1KB/8x8", three: true, load: drive.Load{Producers: 8, ValueBytes: 1000}, how: drive.Produce, bars: threes(),
	},
	{
		name: "three/publish-one/100B", three: true, load: drive.Load{Producers: 1, ValueBytes: 100, OneByOne: true}, how: drive.Produce,
		bars: []bar{{figure: "p50_ms", of: millThree, to: jsThree, most: 1.3}},
	},
	atomicLoad{producers: 1, messages: 10, valueBytes: 100}.trial("10x100B/1"),
	atomicLoad{producers: 1, messages: 100, valueBytes: 1000}.trial("100x1KB/1"),
	atomicLoad{producers: 9, messages: 100, valueBytes: 1000}.trial("100x1KB/9"),
	{
		name: "text-transformer", alone: true, other: settings.transform,
		own: []peer{{name: topologyOnMember, durability: fsync}, {name: loopOnMember, durability: fsync}},
		bars: []bar{{figure: "rate_per_s", of: topologyOnMember, to: loopOnMember, least: 1.5},
			{figure: "all_cpu_s_per_m", of: topologyOnMember, to: loopOnMember}},
	},
	{ // the last, because its subjects stay
		name: "word-count", alone: true, other: settings.countWords,
		own: []peer{
			{name: topologyOnMember, durability: fsync}, {name: loopOnMember, durability: fsync},
			{name: kafkaStreams, durability: pageCache, missing: noStreams()},
		},
		kafka: []bar{
			{figure: "lines_per_s", of: topologyOnMember, to: loopOnMember, least: 1.5},
			{figure: "lines_per_cpu_s", of: topologyOnMember, to: loopOnMember},
			{figure: "lines_per_s", of: topologyOnMember, to: kafkaStreams},
			{figure: "lines_per_cpu_s", of: topologyOnMember, to: kafkaStreams},
			{figure: "resident_mb", of: topologyOnMember, to: kafkaStreams},
		},
	},
}
