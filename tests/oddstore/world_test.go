//go:build integration

package oddstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// world is a cluster with its store, and what both must hold. Only the test's goroutine uses it.
type world struct {
	t       *testing.T
	random  *rand.Rand
	seen    *tally
	proxy   *proxy
	bucket  objectstore.Store // not through the proxy
	prefix  string            // of this world's keys in the bucket
	binary  string
	home    string
	keyFile string // empty without encryption
	cluster *harness.Cluster
	client  *kgo.Client

	model    model
	backups  map[string]interval // by id: all that were ever acknowledged or stored
	requests map[event]int       // how many requests each kind of command has last caused; at first an estimate
}

func newWorld(t *testing.T, seed uint64, encrypted bool) *world {
	server := seaweedfs.Shared(t)
	w := &world{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), seen: &tally{counts: map[event]int{}}, binary: *binary, home: t.TempDir(),
		bucket: server.Open(t, "s3://"+seaweedfs.S3Bucket), prefix: filepath.Base(server.NewURL()),
		model: model{}, backups: map[string]interval{},
		requests: map[event]int{backup: 30, fullBackup: 40, prune: 20, nodeRestore: 40, topicRestore: 20},
	}
	w.proxy = newProxy(t, server.S3, seed, w.seen)
	if w.binary == "" {
		w.binary = harness.Binary(t)
	}
	if encrypted {
		w.keyFile = filepath.Join(w.home, "keys")
		w.check(w.start("secure", "key", w.keyFile).wait())
	}
	c := harness.NewCluster(t)
	c.Program = func(i int, dir string) *exec.Cmd {
		return w.server(dir, "--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i], "--kafka-listen", c.Kafka[i])
	}
	c.Found()
	client, err := newClient(c.Kafka[:], kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.UnknownTopicRetries(-1))
	w.check(err)
	w.cluster, w.client = c, client
	t.Cleanup(client.Close)
	t.Cleanup(w.showLogs)
	w.createTopics()
	return w
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) showLogs() {
	for i, s := range w.cluster.Servers {
		if lines := strings.Split(s.Log(), "\n"); w.t.Failed() {
			w.t.Logf("the end of the log of node %d:\n%s", i, strings.Join(lines[max(0, len(lines)-15):], "\n"))
		}
	}
}

func (w *world) storeURL() string  { return w.bucket.URL(w.prefix) }
func (w *world) backupURL() string { return w.bucket.URL(w.prefix + backupFolder) }

// keys lists the objects that have this in their keys.
func (w *world) keys(part string) (keys []string) {
	for o, err := range w.bucket.List(w.t.Context(), w.prefix+"/") {
		if w.check(err); strings.Contains(o.Key, part) {
			keys = append(keys, o.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// command has no environment but the way to the proxy, so that the user's AWS settings play no part.
func (w *world) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, w.binary, args...)
	cmd.Env = append(w.proxy.Environ(), "HOME="+w.home)
	return cmd
}

func (w *world) server(dir string, options ...string) *exec.Cmd {
	const free = "127.0.0.1:0"
	if w.keyFile != "" {
		options = append(options, "--object-store-key-file", w.keyFile)
	}
	return w.command(context.Background(), append([]string{
		"server", "--data", dir, "--kafka-listen", free, "--grpc-listen", free, "--nats-listen", free, "--http-listen", free,
		"--object-store-url", w.storeURL(), "--backup-url", w.backupURL(),
	}, options...)...)
}

// atLocation is the command line of a backup command that opens the location itself.
func (w *world) atLocation(verb string, options ...string) []string {
	if w.keyFile != "" {
		options = append(options, "--key-file", w.keyFile)
	}
	return append([]string{"backup", verb, w.backupURL()}, options...)
}

// atNode is the command line of a backup command that a random node carries out.
func (w *world) atNode(verb string, options ...string) []string {
	return append([]string{"backup", verb, w.backupURL(), "--http", pick(w.random, w.cluster.Servers[:]).HTTP()}, options...)
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// process is a running command. stdout and err are set when ended is closed.
type process struct {
	kill   func() // with SIGKILL
	ended  chan struct{}
	stdout []byte
	err    error
}

var (
	errKilled = errors.New("killed")
	errBroken = errors.New("it hangs or has panicked")
)

func (w *world) start(args ...string) *process {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	p := &process{kill: cancel, ended: make(chan struct{})}
	w.t.Cleanup(func() { <-p.ended })
	go func() {
		defer close(p.ended)
		defer cancel()
		var stderr bytes.Buffer
		cmd := w.command(ctx, args...)
		cmd.Stderr = &stderr
		switch p.stdout, p.err = cmd.Output(); {
		case p.err == nil:
			return
		case errors.Is(ctx.Err(), context.DeadlineExceeded), strings.Contains(stderr.String(), "\ngoroutine "):
			p.err = errBroken
		case ctx.Err() != nil && cmd.ProcessState.ExitCode() < 0:
			p.err = errKilled
		}
		p.err = fmt.Errorf("%s: %w\n%.1000s%.2000s", strings.Join(args, " "), p.err, p.stdout, &stderr)
	}()
	return p
}

func (p *process) wait() error {
	<-p.ended
	return p.err
}

func (w *world) createTopics() {
	for _, topic := range topics {
		configs := map[string]*string{}
		if topic != local {
			configs = map[string]*string{
				"remote.storage.enable": new("true"), "segment.bytes": new("8000"), "local.retention.ms": new("1"),
				"file.delete.delay.ms": new("0"),
			}
		}
		if topic == expiring {
			configs["retention.bytes"] = new(fmt.Sprint(retainedBytes))
		}
		_, err := kadm.NewClient(w.client).CreateTopic(w.t.Context(), partitions, 3, configs, topic)
		w.check(err)
	}
}

// write appends from least to twice as many records to each partition, and waits for their acknowledgements.
func (w *world) write(least int) {
	var records []*kgo.Record
	for _, topic := range topics {
		logs := w.model[topic]
		for p := range logs {
			for range least + w.random.IntN(least+1) {
				key := fmt.Appendf(nil, "%s%s/%d at %d", marker, topic, p, len(logs[p].records))
				r := &kgo.Record{Topic: topic, Partition: int32(p), Key: key, Value: make([]byte, valueBytes)}
				for i := range r.Value {
					r.Value[i] = byte(w.random.Uint32())
				}
				records, logs[p].records = append(records, r), append(logs[p].records, r)
			}
		}
		w.model[topic] = logs
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	w.check(w.client.ProduceSync(ctx, records...).FirstErr())
}

// awaitRelease waits until an offset of each partition of history is only in the store.
func (w *world) awaitRelease(offset int64) {
	w.check(retry(w.t.Context(), func() error {
		starts, err := listOffsets(w.t.Context(), w.client, history, earliestLocal)
		if err == nil && slices.Min(starts[:]) <= offset {
			return fmt.Errorf("tiering has stopped: the local logs start at %v, want more than %d", starts, offset)
		}
		return err
	}))
}

// storedBackups returns the ids of the manifests, oldest first.
func (w *world) storedBackups() (ids []string) {
	const encryptionMarker = "99999999-999999-ffffffff" // is no backup, and keeps 0.3.0 from pruning
	for _, key := range w.keys(manifests) {
		if id, _, ok := strings.Cut(filepath.Base(key), ".manifest"); ok && id != encryptionMarker {
			ids = append(ids, id)
		}
	}
	return slices.Compact(ids)
}

// checkBackups requires that the newest backups are kept, and that all which are kept verify.
func (w *world) checkBackups() error {
	stored, made := w.storedBackups(), slices.Sorted(maps.Keys(w.backups))
	for _, id := range made[max(0, len(made)-keep):] {
		if !slices.Contains(stored, id) {
			return fmt.Errorf("backup %s is gone: the store has %v", id, stored)
		}
	}
	for _, id := range stored {
		if err := w.start(w.atLocation("verify", "--id", id)...).wait(); err != nil {
			return err
		}
	}
	return nil
}

// crash kills nodes, and starts them again.
func (w *world) crash(nodes ...int) {
	for _, i := range nodes {
		if !w.cluster.Servers[i].Running() {
			w.t.Fatalf("node %d has ended by itself", i)
		}
		w.cluster.Servers[i].Kill()
	}
	w.cluster.Start(nodes...)
}

// checkCluster reads all topics with empty caches.
func (w *world) checkCluster() error {
	w.crash(0, 1, 2)
	return w.model.now().checkTopics(w.t.Context(), w.cluster.Kafka[0])
}

// checkRestore restores a backup, and compares it with the model.
func (w *world) checkRestore(id string) error {
	dir := w.t.TempDir()
	if err := w.start(w.restoreLine(id, dir)...).wait(); err != nil {
		return err
	}
	return w.checkRestored(id, dir)
}

func (w *world) restoreLine(id, dir string) []string {
	return w.atLocation("restore", "--id", id, "--data", dir, pick(w.random, []string{"--local", "--object-store-url=" + w.storeURL()}))
}

func (w *world) checkRestored(id, dir string) error {
	s, err := harness.TryProgram(w.t, w.server(dir))
	defer s.Kill()
	if err == nil {
		err = w.backups[id].checkTopics(w.t.Context(), s.Kafka())
	}
	if err != nil {
		return fmt.Errorf("the restore of backup %s: %w", id, err)
	}
	return nil
}
