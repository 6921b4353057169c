package main

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const mirrorMakerVersion = "4.3.1"

// The subjects of a backfill.
const (
	ours       = "backfill/millstream"
	limited    = "backfill/millstream in 512 MiB"
	theirs     = "backfill/mirrormaker"
	withBroker = "backfill/mirrormaker and broker"
)

// copier is a running system that copies topics to an address.
type copier struct {
	address  string
	subjects map[string][]int // the process ids of each
	settings func(topic string) map[string]string
	http     string // of Kafka Connect's REST API
}

func (b bench) backfill(ctx context.Context) {
	records := b.mb * megabyte / valueBytes
	topics := []string{b.newTopic(ctx, "warm-up", records), b.newTopic(ctx, "backfill", records)}
	starts := []func(bench) copier{
		func(b bench) copier { return b.mirrorOn(b.startNode(), ours) },
		func(b bench) copier { return b.mirrorOn(b.startNode("env", "GOMEMLIMIT=512MiB"), limited) },
		bench.startMirrorMaker,
	}
	_, err := kafkaserver.Jars("mirrormaker", mirrorMakerVersion)
	if _, _, workerErr := connectworker.Installed(); errors.Join(err, workerErr) != nil {
		b.out.Note("left out: %v", errors.Join(err, workerErr))
		starts = starts[:2]
	}
	for _, start := range starts {
		b.repeat(func(b bench, n int) {
			c := start(b)
			b.copy(ctx, c, topics[0], records)
			for subject, figures := range b.copy(ctx, c, topics[1], records) {
				b.out.Add(subject, n, figures)
			}
			b.checkCopy(ctx, c.address, topics[1], records)
		})
	}
	for _, other := range []string{theirs, withBroker} {
		for _, node := range []string{ours, limited} {
			b.out.Ratio("mb_per_cpu_s", node, other, "≥ 3")
			b.out.Ratio("resident_mb", node, other, "≤ 0.2")
			b.out.Ratio("anon_mb", node, other, "")
		}
	}
}

func (b bench) mirrorOn(n node, subject string) copier {
	return copier{
		address: n.Kafka, http: n.HTTP, subjects: map[string][]int{subject: {n.Pid()}},
		settings: func(topic string) map[string]string {
			return map[string]string{"connector.class": "mirror", "bootstrap.servers": b.source.Address, "source.topics": topic}
		},
	}
}

func (b bench) startMirrorMaker() copier {
	options := b.kafkaOptions()
	target, err := kafkaserver.Launch(options)
	b.check(err)
	b.t.Cleanup(target.Stop)
	jars, err := kafkaserver.Jars("mirrormaker", mirrorMakerVersion)
	b.check(err)
	options.Properties = []string{"plugin.path=" + filepath.Dir(filepath.Dir(jars))}
	w, err := connectworker.Launch(target.Address, options)
	b.check(err)
	b.t.Cleanup(w.Stop)
	const classes, bytes = "org.apache.kafka.connect.mirror.", "org.apache.kafka.connect.converters.ByteArrayConverter"
	return copier{
		address: target.Address, http: w.HTTP, subjects: map[string][]int{theirs: {w.Pid()}, withBroker: {w.Pid(), target.Pid()}},
		settings: func(topic string) map[string]string {
			return map[string]string{
				"connector.class": classes + "MirrorSourceConnector", "replication.policy.class": classes + "IdentityReplicationPolicy",
				"source.cluster.alias": "source", "source.cluster.bootstrap.servers": b.source.Address, "topics": topic,
				"target.cluster.alias": "target", "target.cluster.bootstrap.servers": target.Address,
				"replication.factor": "1", "offset-syncs.topic.replication.factor": "1", "sync.topic.acls.enabled": "false",
				"key.converter": bytes, "value.converter": bytes,
			}
		},
	}
}

// copy runs a connector until a topic is copied, and returns the figures of each subject.
func (b bench) copy(ctx context.Context, c copier, topic string, records int) map[string]map[string]float64 {
	target, before, peak := b.client(c.address), map[string]usage{}, map[string]usage{}
	for subject, pids := range c.subjects {
		before[subject] = b.usageOf(pids...)
	}
	began := time.Now()
	b.check(connectworker.Create(c.http, topic, c.settings(topic)))
	b.await(ctx, "the copy of "+topic, func() bool {
		isDone := total(ctx, target, topic) >= records
		for subject, pids := range c.subjects {
			now, was := b.usageOf(pids...), peak[subject]
			peak[subject] = usage{now.cpu, max(now.residentMB, was.residentMB), max(now.anonMB, was.anonMB)}
		}
		return isDone
	})
	took, all := time.Since(began), map[string]map[string]float64{}
	for subject, u := range peak {
		cpu := max(u.cpu-before[subject].cpu, 10*time.Millisecond) // the resolution of the kernel's counter
		all[subject] = map[string]float64{
			"mb_per_cpu_s": float64(b.mb) / cpu.Seconds(), "rate_mb_s": float64(b.mb) / took.Seconds(),
			"resident_mb": u.residentMB, "anon_mb": u.anonMB,
		}
	}
	_, err := connectworker.Call(c.http, http.MethodDelete, "/connectors/"+topic, nil)
	b.check(err)
	return all
}

// usage is that of some processes together.
type usage struct {
	cpu                time.Duration
	residentMB, anonMB float64
}

func (b bench) usageOf(pids ...int) (u usage) {
	for _, pid := range pids {
		cpu, cpuErr := measure.CPU(pid)
		resident, residentErr := measure.ResidentMemory(pid)
		anon, anonErr := measure.AnonymousMemory(pid)
		b.check(errors.Join(cpuErr, residentErr, anonErr))
		u = usage{u.cpu + cpu, u.residentMB + float64(resident)/megabyte, u.anonMB + float64(anon)/megabyte}
	}
	return u
}
