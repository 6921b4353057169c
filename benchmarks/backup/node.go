package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const (
	topic      = "orders"
	valueBytes = 10_000
	megabyte   = 1_000_000
	workers    = 4 // partitions that a backup or a restore transfers at a time
)

// bench is the run of one part. An error ends it.
type bench struct {
	settings
	t    *standalone.TB
	out  *measure.Results
	dir  string
	weed *seaweedfs.Server
}

func (b *bench) check(err error) {
	if err != nil {
		b.t.Fatal(err)
	}
}

// subject is a program, and whether it encrypts.
type subject struct {
	name, program string
	encrypts      bool
}

// withBaseline returns subjects of the measured program, after the baseline if there is one.
func (b *bench) withBaseline(subjects ...subject) []subject {
	if b.baseline == "" {
		return subjects
	}
	return append([]subject{{"baseline", b.baseline, false}}, subjects...)
}

// node is a server process with one topic.
type node struct {
	*bench
	*harness.Process
	subject
	home, url  string
	partitions int
}

// newNode starts a node, and fills its topic. It is removed when the part ends.
func (b *bench) newNode(ctx context.Context, s subject, partitions int, configs map[string]string) *node {
	home, err := os.MkdirTemp(b.dir, "node-")
	b.check(err)
	n := &node{bench: b, subject: s, home: home, url: b.weed.NewURL(), partitions: partitions}
	b.t.Cleanup(func() {
		if n.Process != nil {
			n.Kill()
		}
		_ = os.RemoveAll(home) // the scratch directory goes later anyway
	})
	if s.encrypts {
		n.run(n.command(ctx, "secure", "key", n.path("keys")))
	}
	n.start()
	b.check(kafkaload.Create(ctx, n.Kafka, topic, partitions, configs))
	n.write(ctx, b.mb)
	return n
}

func (n *node) path(name string) string { return filepath.Join(n.home, name) }

// start gives the node no environment but the way to the store, so that the user's AWS settings play no part.
func (n *node) start() {
	options := []string{"--object-store-url", n.url, "--backup-url", n.url + "/backups"}
	if n.encrypts {
		options = append(options, "--object-store-key-file", n.path("keys"))
	}
	command := harness.NodeCommand(n.program, n.path("data"), options...)
	process, err := harness.Start(slices.Concat([]string{"env", "-i"}, n.weed.Environ(), command))
	n.check(err)
	n.Process = process
}

func (n *node) write(ctx context.Context, mb int64) {
	w, err := kafkaload.NewWriter(n.Kafka, topic, n.partitions, valueBytes, kgo.RecordRetries(20))
	n.check(err)
	defer w.Client.Close()
	n.check(w.Write(ctx, mb*megabyte/valueBytes))
}

func (n *node) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, n.program, args...)
	cmd.Env = n.weed.Environ()
	return cmd
}

func (n *node) run(cmd *exec.Cmd) {
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// create returns the command for a backup to a new location, so that nothing is reused.
func (n *node) create(ctx context.Context) (cmd *exec.Cmd, location string) {
	location = n.url + "/backups/" + filepath.Base(n.weed.NewURL())
	return n.command(ctx, "backup", "create", location, "--http", n.HTTP), location
}

// atLocation returns a backup command that opens the location itself.
func (n *node) atLocation(ctx context.Context, verb, location string, options ...string) *exec.Cmd {
	if n.encrypts {
		options = append(options, "--key-file", n.path("keys"))
	}
	return n.command(ctx, append([]string{"backup", verb, location}, options...)...)
}
