package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Apache Kafka's two subjects are topics of one broker.
const (
	kafkaDefault = "apache-kafka-default"
	kafkaFlush   = "apache-kafka-flush"
)

func apachePeers() []peer {
	return []peer{
		{name: kafkaDefault, what: "Apache Kafka, one KRaft node, as it comes, driven by franz-go", durability: pageCache, missing: noApache()},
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

// launchApache starts a broker on an empty directory. end ends it.
func (c settings) launchApache() (k *kafkaserver.Server, end func(), err error) {
	o := kafkaserver.Options{
		Fast: !c.Quick, Dir: c.Dir,
		// But for the heap, these are the options of Kafka's own scripts.
		JVM: []string{
			"-Xmx2g", "-XX:-UseSerialGC", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
			"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15",
		},
		Properties: []string{
			"log.index.size.max.bytes=10485760",                                // its default: a smaller index would roll segments early
			"log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100", // a deleted topic is gone before the next turn
		},
	}
	end, err = c.children.begin(func() (_ func(), err error) {
		k, err = kafkaserver.Launch(o)
		return k.Stop, err
	})
	return k, end, err
}

// startApache starts a broker only for started to see how that went.
func (c settings) startApache(started func(pid int, ready time.Duration) error) error {
	k, end, err := c.launchApache()
	if err != nil {
		return err
	}
	defer end()
	return started(k.Pid(), k.Ready)
}

// apache is the one broker of a run. A JVM is fast only once it has compiled what it does, so it is not started anew for each
// turn as the others are: its topics are.
type apache struct {
	settings settings
	server   *kafkaserver.Server
	failed   error // to start or to warm up: that is not tried again
}

// warm returns the broker. The first call starts it and warms it up.
func (a *apache) warm() (*kafkaserver.Server, error) {
	if a.server != nil || a.failed != nil {
		return a.server, a.failed
	}
	if a.server, _, a.failed = a.settings.launchApache(); a.failed != nil || a.settings.Quick {
		return a.server, a.failed
	}
	// The JVM compiles what was called often, so most requests are small.
	for _, step := range []struct {
		name string
		how  func(context.Context, drive.Server, drive.Load) (map[string]float64, error)
		load drive.Load
	}{
		{kafkaFlush, drive.Produce, drive.Load{Producers: 8, ValueBytes: 100, OneByOne: true, For: 3 * time.Second}},
		{kafkaDefault, drive.Produce, drive.Load{Producers: 2, ValueBytes: 100, OneByOne: true, For: 12 * time.Second}},
		{kafkaDefault, drive.EndToEnd, drive.Load{Producers: 1, ValueBytes: 1000, Rate: 5000, For: 12 * time.Second}},
		{kafkaDefault, drive.Produce, drive.Load{Producers: 8, ValueBytes: 100, For: 5 * time.Second}},
		{kafkaDefault, drive.Produce, drive.Load{Producers: 8, ValueBytes: 1000, For: 8 * time.Second}},
	} {
		if err := a.serve(peer{name: step.name}, func(s drive.Server) error {
			_, err := step.how(context.Background(), s, step.load)
			return err
		}); err != nil {
			a.failed = fmt.Errorf("warm Apache Kafka up: %w", err)
			break
		}
	}
	return a.server, a.failed
}

// serve has the warm broker at hand for use, and leaves it without topics and at rest.
func (a *apache) serve(s peer, use func(drive.Server) error) error {
	k, err := a.warm()
	if err != nil {
		return err
	}
	door := &apacheDoor{Kafka: load.Kafka{Brokers: []string{k.Address}}}
	if s.name == kafkaFlush {
		door.Configs = map[string]string{"flush.messages": "1"}
	}
	err = use(drive.Server{Door: door, Pid: k.Pid(), Ordered: true})
	return errors.Join(err, door.clear(k.Data()), rest(k.Pid()))
}

// apacheDoor is the same client as that of Millstream's Kafka door. It remembers its topics.
type apacheDoor struct {
	load.Kafka
	topics []string
}

// Create returns when the topics serve, which is later than Kafka says that they are made. A client that comes between is
// refused, and waits for seconds before it asks again.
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

// clear deletes the topics and waits until their files are gone: else the kernel would write them in somebody else's turn.
func (d *apacheDoor) clear(data string) error {
	if len(d.topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := d.Delete(ctx, d.topics...); err != nil {
		return fmt.Errorf("delete topics: %w", err)
	}
	return eventually(time.Minute, 10*time.Millisecond, func() error {
		entries, err := os.ReadDir(data)
		for _, topic := range d.topics {
			for _, e := range entries {
				if is, _ := filepath.Match(topic+"-*", e.Name()); is {
					return fmt.Errorf("%s is still there", e.Name())
				}
			}
		}
		return err
	})
}

// rest waits until a JVM has done compiling and collecting, for three seconds at most.
func rest(pid int) error {
	const look, tick = 100 * time.Millisecond, 10 * time.Millisecond
	before, err := measure.CPU(pid)
	for n := 0; n < 30 && err == nil; n++ {
		time.Sleep(look)
		var now time.Duration
		if now, err = measure.CPU(pid); now-before <= tick {
			break
		}
		before = now
	}
	return err
}

// eventually tries until there is no error, or returns the last one after limit.
func eventually(limit, pause time.Duration, try func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(pause) {
		if err := try(); err == nil || time.Now().After(end) {
			return err
		}
	}
}
