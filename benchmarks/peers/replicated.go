package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
)

// baseline is the subject of the option -baseline.
const baseline = "millstream-baseline"

// replicatedPeers are the subjects of the set replicated.
func (c settings) replicatedPeers() []peer {
	all := []peer{
		{name: millKafka, what: "three nodes with TLS between them, three replicas", durability: fsync},
		{name: kafkaDefault, what: "three Apache Kafka brokers in plaintext, three replicas, min.insync.replicas=2", durability: pageCache,
			missing: noApache()},
		{name: kafkaFlush, what: "the same brokers, topics with flush.messages=1", durability: fsync, missing: noApache()},
	}
	if c.baseline != "" {
		all = append(all, peer{name: baseline, what: "three nodes of " + filepath.Base(c.baseline), durability: fsync})
	}
	return all
}

// besideKafka sets targets for Millstream with fsync against Kafka without fsync. The ratios to Kafka with fsync and to the baseline
// are only reported.
func besideKafka(bars ...bar) (all []bar) {
	for _, b := range bars {
		b.of, b.to = millKafka, kafkaDefault
		all = append(all, b, bar{figure: b.figure, of: millKafka, to: kafkaFlush}, bar{figure: b.figure, of: millKafka, to: baseline})
	}
	return all
}

// replicatedProduce is franz-go at full speed. With values of 1,000 bytes a million records are a GB.
func replicatedProduce(size string, valueBytes, partitions int, mostCPU float64) trial {
	return trial{
		name: fmt.Sprintf("replicated/produce/%s/%dp", size, partitions), how: drive.Produce,
		load: drive.Load{Producers: 1, Partitions: partitions, ValueBytes: valueBytes},
		bars: besideKafka(bar{figure: "rate_per_s"}, bar{figure: "server_cpu_s_per_m", most: mostCPU}),
	}
}

func replicatedPerfTest(partitions int) trial {
	return trial{
		name: fmt.Sprintf("replicated/perf-test/1KB/%dp", partitions), tool: true,
		load: drive.Load{Producers: 1, Partitions: partitions, ValueBytes: 1000},
		bars: besideKafka(bar{figure: "rate_per_s", least: 1.5}, bar{figure: "server_cpu_s_per_m"}),
	}
}

// catchUp reads stored records once, as a consumer does that is behind.
func catchUp(name string, partitions int, cold bool) trial {
	return trial{
		name: fmt.Sprintf("replicated/catch-up/%s/%dp", name, partitions), how: drive.Consume,
		load: drive.Load{Producers: 1, Partitions: partitions, ValueBytes: 1000, Cold: cold},
		bars: besideKafka(bar{figure: "consume_per_s", least: 1}, bar{figure: "consume_cpu_s_per_m", most: 1.5}),
		only: []string{millKafka, baseline, kafkaDefault},
	}
}

var replicatedTrials = []trial{
	replicatedProduce("1KB", 1000, 1, 0.45), replicatedProduce("1KB", 1000, 8, 0.45), replicatedProduce("1KB", 1000, 100, 0.45),
	replicatedProduce("100B", 100, 8, 0),
	replicatedPerfTest(1), replicatedPerfTest(8), replicatedPerfTest(100),
	{
		name: "replicated/end-to-end/1KB/100p", load: drive.Load{Producers: 1, Partitions: 100, ValueBytes: 1000, Rate: 1}, how: drive.EndToEnd,
		bars: besideKafka(bar{figure: "server_cpu_s_per_m", most: 0.5}, bar{figure: "p50_ms"}, bar{figure: "p99_ms"}),
	},
	{
		name: "replicated/publish-one/100B/1p", load: drive.Load{Producers: 1, ValueBytes: 100, OneByOne: true}, how: drive.Produce,
		bars: besideKafka(bar{figure: "p50_ms"}, bar{figure: "server_cpu_s_per_m"}),
	},
	{
		name: "replicated/consume/1KB/8p", load: drive.Load{Producers: 1, Partitions: 8, ValueBytes: 1000, Reads: 5}, how: drive.Consume,
		bars: besideKafka(bar{figure: "consume_per_s"}, bar{figure: "consume_cpu_s_per_m", most: 1}),
		only: []string{millKafka, baseline, kafkaDefault},
	},
	catchUp("recent", 8, false), catchUp("recent", 100, false), catchUp("cold", 8, true), catchUp("cold", 100, true),
}

// replicatedWarmUp has small and large requests, for leaders and followers on every broker.
var replicatedWarmUp = []warmUpStep{
	{kafkaFlush, drive.Produce, drive.Load{Producers: 3, Partitions: 3, ValueBytes: 100, OneByOne: true, For: 3 * time.Second}},
	{kafkaDefault, drive.Produce, drive.Load{Producers: 6, Partitions: 3, ValueBytes: 100, OneByOne: true, For: 25 * time.Second}},
	{kafkaDefault, drive.EndToEnd, drive.Load{Producers: 1, Partitions: 30, ValueBytes: 1000, Rate: 2000, For: 25 * time.Second}},
	{kafkaDefault, drive.Produce, drive.Load{Producers: 2, Partitions: 30, ValueBytes: 100, For: 8 * time.Second}},
	{kafkaDefault, drive.Produce, drive.Load{Producers: 2, Partitions: 6, ValueBytes: 1000, For: 6 * time.Second}},
}
