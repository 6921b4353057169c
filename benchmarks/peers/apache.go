package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Apache Kafka's two subjects are topics of the same brokers.
const (
	kafkaDefault = "apache-kafka-default"
	kafkaFlush   = "apache-kafka-flush"
)

func apachePeers() []peer {
	return []peer{
		{name: kafkaDefault, what: "Apache Kafka, one KRaft node, defaults, driven by franz-go", durability: pageCache, missing: noApache()},
		{name: kafkaFlush, what: "Apache Kafka's topics with flush.messages=1, driven by franz-go", durability: fsync, missing: noApache()},
	}
}

func (p peer) isApache() bool { return p.name == kafkaDefault || p.name == kafkaFlush }

// noApache says why Apache Kafka cannot be started; it is empty where it can.
func noApache() string {
	if os.Getenv("KAFKA_ADDRESS") != "" {
		return "KAFKA_ADDRESS names a Kafka of somebody else, which cannot be measured"
	}
	if _, err := kafkaserver.Jars("kafka", ""); err != nil {
		return err.Error()
	}
	return ""
}

// launchApache starts a broker on an empty directory, or three in the set replicated. end ends them.
func (c settings) launchApache() (brokers []*kafkaserver.Server, end func(), err error) {
	o := kafkaserver.Options{
		Fast: !c.Quick, Dir: c.Dir, JVM: append([]string{"-Xmx2g"}, kafkaserver.ScriptJVM...),
		Properties: []string{
			"log.index.size.max.bytes=10485760",                                // its default: a smaller index would roll segments early
			"log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100", // a deleted topic is gone before the next turn
		},
	}
	end, err = c.children.begin(func() (_ func(), err error) {
		if c.set == replicatedSet {
			o.JVM, o.Properties = append([]string{"-Xms1g", "-Xmx1g"}, kafkaserver.ScriptJVM...), append(o.Properties, "min.insync.replicas=2")
			brokers, err = kafkaserver.LaunchCluster(nodeCount, o)
		} else {
			brokers = make([]*kafkaserver.Server, 1)
			brokers[0], err = kafkaserver.Launch(o)
		}
		return func() {
			for _, k := range brokers {
				k.Stop()
			}
		}, err
	})
	if err != nil {
		return nil, nil, err
	}
	return brokers, end, nil
}

// startApache starts a broker only to measure its startup, which it passes to started.
func (c settings) startApache(started func(pid int, ready time.Duration) error) error {
	brokers, end, err := c.launchApache()
	if err != nil {
		return err
	}
	defer end()
	return started(brokers[0].Pid(), brokers[0].Ready)
}

// apache is the single Kafka instance of a run. A JVM is fast only after JIT compilation, so unlike the other servers it is not
// restarted for each turn. Its topics are recreated instead.
type apache struct {
	settings settings
	brokers  []*kafkaserver.Server
	failed   error // the start or the warm-up failed; it is not retried
}

type warmUpStep struct {
	name string
	how  func(context.Context, drive.Server, drive.Load) (map[string]float64, error)
	load drive.Load
}

// The JVM compiles what was called often, so most requests are small.
var singleWarmUp = []warmUpStep{
	{kafkaFlush, drive.Produce, drive.Load{Producers: 8, ValueBytes: 100, OneByOne: true, For: 3 * time.Second}},
	{kafkaDefault, drive.Produce, drive.Load{Producers: 2, ValueBytes: 100, OneByOne: true, For: 12 * time.Second}},
	{kafkaDefault, drive.EndToEnd, drive.Load{Producers: 1, ValueBytes: 1000, Rate: 5000, For: 12 * time.Second}},
	{kafkaDefault, drive.Produce, drive.Load{Producers: 8, ValueBytes: 100, For: 5 * time.Second}},
	{kafkaDefault, drive.Produce, drive.Load{Producers: 8, ValueBytes: 1000, For: 8 * time.Second}},
}

// warm returns the first broker. The first call starts Kafka and warms it up.
func (a *apache) warm() (*kafkaserver.Server, error) {
	if a.brokers == nil && a.failed == nil {
		if a.brokers, _, a.failed = a.settings.launchApache(); a.failed == nil && !a.settings.Quick {
			a.failed = a.warmUp()
		}
	}
	if a.failed != nil {
		return nil, a.failed
	}
	return a.brokers[0], nil
}

func (a *apache) warmUp() error {
	steps := singleWarmUp
	if a.settings.set == replicatedSet {
		steps = replicatedWarmUp
	}
	for _, step := range slices.Repeat(steps, max(a.settings.warmRounds, 0)) {
		if err := a.serve(peer{name: step.name}, func(s drive.Server) error {
			_, err := step.how(context.Background(), s, step.load)
			return err
		}); err != nil {
			return fmt.Errorf("warm Apache Kafka up: %w", err)
		}
	}
	return nil
}

// processes returns the processes of the brokers, which must have been started.
func (a *apache) processes() drive.Server {
	s := drive.Server{Pid: a.brokers[0].Pid()}
	for _, k := range a.brokers[1:] {
		s.Others = append(s.Others, k.Pid())
	}
	return s
}

// serve calls use with the warm brokers. Afterwards it deletes the topics and waits until the brokers are idle.
func (a *apache) serve(s peer, use func(drive.Server) error) error {
	if _, err := a.warm(); err != nil {
		return err
	}
	door := &apacheDoor{}
	for _, k := range a.brokers {
		door.Brokers = append(door.Brokers, k.Address)
	}
	if s.name == kafkaFlush {
		door.Configs = map[string]string{"flush.messages": "1"}
	}
	driven := a.processes()
	driven.Door, driven.Ordered, driven.Cool, driven.Settle = door, true, a.cool, awaitIdle
	if a.settings.set == replicatedSet {
		driven.Door, driven.Ordered = spreadDoor{door.Brokers, door.Create}, false
	}
	return errors.Join(use(driven), door.clear(a.brokers), awaitIdle(driven))
}

// cool takes the brokers' segments out of the page cache. A restart would also cost them their compiled code.
func (a *apache) cool(*drive.Server) error {
	for _, k := range a.brokers {
		segments, err := filepath.Glob(filepath.Join(k.Data(), "*", "*.log"))
		for _, path := range segments {
			_, failed := measure.Cool(path, false)
			err = errors.Join(err, failed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// idle runs another server's turn, and adds how many cores the idle brokers have used meanwhile.
func (a *apache) idle(turn func() (map[string]float64, error)) (map[string]float64, error) {
	if a.brokers == nil {
		return turn()
	}
	begin := time.Now()
	before, err1 := a.processes().CPU()
	figures, err := turn()
	after, err2 := a.processes().CPU()
	if figures != nil && err1 == nil && err2 == nil { // brokers that have ended fail in their own turn
		figures["idle_kafka_cores"] = (after - before).Seconds() / time.Since(begin).Seconds()
	}
	return figures, err
}

// apacheDoor is the Kafka client that also drives Millstream's Kafka listener. It records the topics that it creates.
type apacheDoor struct {
	load.Kafka
	topics []string
}

// Create returns when the topics serve requests, which is later than Kafka reports them as created. A client that arrives in
// between gets an error, and backs off for seconds.
func (d *apacheDoor) Create(ctx context.Context, partitions int, topics ...string) error {
	if err := d.Kafka.Create(ctx, partitions, topics...); err != nil {
		return err
	}
	d.topics = append(d.topics, topics...)
	return eventually(time.Minute, 10*time.Millisecond, func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		for _, topic := range topics {
			if _, err := d.Length(ctx, topic); err != nil {
				return err
			}
		}
		return nil
	})
}

// clear deletes the topics and waits until their files are gone: otherwise the kernel would write them back during another
// subject's turn.
func (d *apacheDoor) clear(brokers []*kafkaserver.Server) error {
	if len(d.topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := d.Delete(ctx, d.topics...); err != nil {
		return fmt.Errorf("delete topics: %w", err)
	}
	return eventually(time.Minute, 10*time.Millisecond, func() error {
		for _, k := range brokers {
			entries, err := os.ReadDir(k.Data())
			if err != nil {
				return err
			}
			for _, e := range entries {
				if slices.ContainsFunc(d.topics, func(topic string) bool { return strings.HasPrefix(e.Name(), topic+"-") }) {
					return fmt.Errorf("%s is still there", e.Name())
				}
			}
		}
		return nil
	})
}

// awaitIdle waits until the JVMs have finished JIT compilation and garbage collection, for at most ten seconds.
func awaitIdle(s drive.Server) error {
	const look, tick = 100 * time.Millisecond, 10 * time.Millisecond
	before, err := s.CPU()
	for n := 0; n < 100 && err == nil; n++ {
		time.Sleep(look)
		var now time.Duration
		if now, err = s.CPU(); now-before <= tick*time.Duration(1+len(s.Others)) {
			break
		}
		before = now
	}
	return err
}

// eventually retries until try succeeds, or returns the last error after limit.
func eventually(limit, pause time.Duration, try func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(pause) {
		if err := try(); err == nil || time.Now().After(end) {
			return err
		}
	}
}
