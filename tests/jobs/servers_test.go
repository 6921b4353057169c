//go:build integration

package jobs

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/topology/task"
)

var long = flag.Bool("long", os.Getenv("FOREIGN_CLIENTS") != "", "run the tests that take more than a few seconds")

// limit bounds every wait; it is generous, because the machine may be busy.
const limit = 90 * time.Second

// What the tests share: one Kafka, started by the first that needs it, and the folder of built programs.
var (
	kafka struct {
		once sync.Once
		*kafkaserver.Server
		err error
	}
	programs string
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "16") // most of them wait for sessions to end; the command line may say otherwise
	flag.Parse()
	var err error
	if programs, err = os.MkdirTemp("", "millstream-jobs-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if kafka.Server != nil {
		kafka.Stop()
	}
	harness.Remove()
	_ = os.RemoveAll(programs)
	os.Exit(code)
}

func takesLong(t *testing.T) {
	t.Helper()
	if !*long {
		t.Skip("it takes more than a few seconds: set FOREIGN_CLIENTS, or give -long")
	}
}

// onBoth runs a test on a Millstream server of its own and on the Kafka of all, at the same time.
func onBoth(t *testing.T, test func(t *testing.T, address string)) {
	t.Run("millstream", func(t *testing.T) {
		t.Parallel()
		test(t, harness.StartServer(t, t.TempDir()).Kafka())
	})
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		kafka.once.Do(func() { kafka.Server, kafka.err = kafkaserver.Launch(kafkaserver.Options{}) })
		kafkaserver.Require(t, kafka.err)
		test(t, kafka.Address)
	})
}

// onBothBothWays is onBoth with and without ExactlyOnce.
func onBothBothWays(t *testing.T, test func(t *testing.T, address string, exact bool)) {
	onBoth(t, func(t *testing.T, address string) {
		for name, exact := range map[string]bool{"default": false, "exact": true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, address, exact)
			})
		}
	})
}

// build builds programs of this module into a folder, or one into a file.
func build(to string, args ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-o", to}, args...)...)
	cmd.Dir, cmd.Env = harness.Root(), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build %v: %w\n%s", args, err, out)
	}
	return nil
}

// jobProgram is built as programs are that get deployed: without the tables of debuggers.
var jobProgram = sync.OnceValues(func() (string, error) {
	path := filepath.Join(programs, "job")
	return path, build(path, "-ldflags=-s -w", "./tests/jobs/job")
})

func ok(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// observer is a client that shares nothing with the jobs.
type observer struct {
	t       *testing.T
	ctx     context.Context
	address string
	client  *kgo.Client
	admin   *kadm.Client
}

func look(t *testing.T, address string, opts ...kgo.Opt) *observer {
	t.Helper()
	seeds := kgo.SeedBrokers(strings.Split(address, ",")...)
	c, err := kgo.NewClient(append(opts, seeds, kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.UnknownTopicRetries(-1))...)
	ok(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	t.Cleanup(func() { cancel(); c.Close() })
	return &observer{t: t, ctx: ctx, address: address, client: c, admin: kadm.NewClient(c)}
}

// create makes topics that keep records of any age, and waits until they are served.
func (o *observer) create(partitions int, topics ...string) {
	o.t.Helper()
	made, err := o.admin.CreateTopics(o.ctx, int32(partitions), -1, map[string]*string{"retention.ms": new("-1")}, topics...)
	ok(o.t, err, made.Error())
	o.ends(topics...)
}

type partition struct {
	topic string
	index int32
}

type offsets map[partition]int64

// ends waits until the topics are there, and returns their high watermarks.
func (o *observer) ends(topics ...string) offsets {
	o.t.Helper()
	ends := offsets{}
	harness.Await(o.t, limit, func() bool {
		listed, err := o.admin.ListEndOffsets(o.ctx, topics...)
		if err != nil || listed.Error() != nil || len(listed) < len(topics) {
			return false
		}
		listed.Each(func(l kadm.ListedOffset) { ends[partition{l.Topic, l.Partition}] = l.Offset })
		return true
	}, "the ends of %v", topics)
	return ends
}

// awaitCommitted waits until a group has committed everything before these offsets, and no call of an Async is noted as unfinished.
func (o *observer) awaitCommitted(group string, want offsets) {
	o.t.Helper()
	behind, pause := maps.Clone(want), time.Duration(0)
	harness.Await(o.t, limit, func() bool {
		<-time.After(pause) // a long wait costs the server few requests
		pause = min(pause+time.Millisecond, 50*time.Millisecond)
		committed, err := o.admin.FetchOffsets(o.ctx, group) // empty if the request fails
		if err != nil {
			o.client.ForceMetadataRefresh() // else it keeps to a coordinator that is gone
		}
		maps.DeleteFunc(behind, func(p partition, end int64) bool {
			at, _ := committed.Lookup(p.topic, p.index)
			return end == 0 || at.Err == nil && task.Finished(at.Metadata, record.Offset(at.At)) >= record.Offset(end)
		})
		return len(behind) == 0
	}, "%s to commit up to %v", group, behind)
}

// awaitQuiet waits until a group has committed all of these topics, and has written nothing more to them by that.
func (o *observer) awaitQuiet(group string, topics ...string) {
	o.t.Helper()
	for before, now := offsets(nil), o.ends(topics...); !maps.Equal(before, now); before, now = now, o.ends(topics...) {
		o.awaitCommitted(group, now)
	}
}
