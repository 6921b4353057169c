//go:build integration

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
)

const archiveName = "stream.tar.s2"

func (r *reader) backUp(name string, options ...string) (dir string) {
	r.Helper()
	dir = filepath.Join(r.TempDir(), name)
	r.run(append([]string{"stream", "backup", name, dir, "--no-progress"}, options...)...)
	return dir
}

// Goal: the nats command moves streams of every kind between clusters, and their clients go on where they were. Method: from one node to
// three, and from those to another one.
func TestBackupAndRestore(t *testing.T) {
	_, first := newCluster(t, 1)
	_, three := newCluster(t, 3)
	_, last := newCluster(t, 1)
	first.fill()
	for _, name := range everyKind {
		three.run("stream", "restore", first.backUp(name), "--no-progress")
		last.run("stream", "restore", three.backUp(name, "--chunk-size=4KB"), "--replicas=1")
	}
	report := three.run("stream", "report")
	for _, want := range append(everyKind, "millstream-", "*") {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
	three.equal("replicas", three.named("orders").CachedInfo().Config.Replicas, 3)
	three.equal("created", three.named("orders").CachedInfo().Created, first.named("orders").CachedInfo().Created)
	for _, r := range []*reader{three, last} {
		r.sameAs(first, everyKind...)
	}
	three.equal("the consumer", three.take("orders", "shipping", 2), []uint64{1014, 1016})
	three.equal("the work queue", three.take("work", "worker", 2), []uint64{2, 5})
	three.goesOn(first)
	last.goesOn(first)
}

// Goal: a schedule does not fire again because its message was removed before the backup. Method: a message puts it off for a century,
// and is purged. A later schedule shows when the first would have fired, also after a restart.
func TestBackupOfSchedules(t *testing.T) {
	m, r := newCluster(t, 1)
	s := r.newStream(jetstream.StreamConfig{Name: "s", AllowMsgSchedules: true})
	r.send("s.often", "", "Nats-Schedule", "@every 2s", "Nats-Schedule-Target", "s.out")
	producer, err := kgo.NewClient(kgo.SeedBrokers(m.servers[0].Kafka()))
	r.ok(err)
	defer producer.Close()
	r.ok(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "s", Key: []byte("out"), Headers: []kgo.RecordHeader{
		{Key: "Nats-Scheduler", Value: []byte("s.often")}, {Key: "Nats-Schedule-Next", Value: []byte("2100-01-01T00:00:00Z")},
	}}).FirstErr())
	r.ok(s.Purge(t.Context(), jetstream.WithPurgeSubject("s.out")))
	dir := r.backUp("s")
	r.ok(r.js.DeleteStream(t.Context(), "s"))
	r.run("stream", "restore", dir)
	for range 2 {
		soon := time.Now().Add(3 * time.Second).Format(time.RFC3339)
		last := r.send("s.probe", "", "Nats-Schedule", "@at "+soon, "Nats-Schedule-Target", "s.done")
		r.until("the second schedule has fired", func() bool {
			done, err := s.GetLastMsgForSubject(t.Context(), "s.done")
			return err == nil && done.Sequence > last
		})
		if fired, err := s.GetLastMsgForSubject(t.Context(), "s.out"); !errors.Is(err, jetstream.ErrMsgNotFound) {
			t.Fatalf("the schedule has fired: %+v, %v", fired, err)
		}
		m.servers[0].Kill()
		r.ok(m.start(0))
		s = r.named("s")
	}
}

// Goal: an archive that is not whole is rejected with its cause, and leaves nothing. Method: each fault, and then the archive as it was.
func TestBackupDamaged(t *testing.T) {
	_, r := newCluster(t, 1)
	foreign := connected(t, startNATSServers(t, 1)[0])
	var dirs, archives []string
	for _, side := range []*reader{r, foreign} {
		side.newStream(jetstream.StreamConfig{Name: "s"})
		for i := range 12 {
			side.send("s.a", string(noise(300<<10+i)))
		}
		dirs = append(dirs, side.backUp("s"))
		files, _ := filepath.Glob(filepath.Join(dirs[len(dirs)-1], "*.s2"))
		data, err := os.ReadFile(files[0])
		r.ok(err)
		archives = append(archives, string(data))
	}
	want, whole := r.contents("s"), archives[0]
	r.ok(r.js.DeleteStream(t.Context(), "s"))
	at := len(whole) * 3 / 4
	for _, c := range []struct{ archive, cause string }{
		{whole[:at], "ends too early"}, {whole[:len(whole)-1], "ends too early"}, {"", "ends too early"}, {whole + whole, "follows its end"},
		{whole[:at] + string(whole[at]^1) + whole[at+1:], "damaged"}, {"a text file", "is no backup"}, {archives[1], "mirror add"},
	} {
		r.ok(os.WriteFile(filepath.Join(dirs[0], archiveName), []byte(c.archive), 0o600))
		out, err := r.command("stream", "restore", dirs[0], "--no-progress").CombinedOutput()
		if err == nil || !strings.Contains(string(out), c.cause) {
			t.Errorf("want %q, got %v: %s", c.cause, err, out)
		}
		r.newStream(jetstream.StreamConfig{Name: "s"}) // neither a stream nor a topic has the name
		r.equal("what is left", r.state(r.named("s")).LastSeq, 0)
		r.ok(r.js.DeleteStream(t.Context(), "s"))
	}
	r.ok(os.WriteFile(filepath.Join(dirs[0], archiveName), []byte(whole), 0o600))
	r.run("stream", "restore", dirs[0])
	r.equal("the restored stream", difference(want, r.contents("s")), "")
}

// beginRestore sends the first half of a backup.
func (r *reader) beginRestore(name, dir string) {
	request, err := os.ReadFile(filepath.Join(dir, "backup.json"))
	r.ok(err)
	archive, err := os.ReadFile(filepath.Join(dir, archiveName))
	r.ok(err)
	var response struct {
		Subject string `json:"deliver_subject"`
	}
	m, err := r.conn.Request("$JS.API.STREAM.RESTORE."+name, request, limit)
	r.ok(err)
	r.ok(json.Unmarshal(m.Data, &response))
	for chunk := range slices.Chunk(archive[:len(archive)/2], 64<<10) {
		m, err := r.conn.Request(response.Subject, chunk, limit)
		if r.ok(err); len(m.Data) > 0 {
			r.Fatal(string(m.Data))
		}
	}
}

// Goal: a restore that is interrupted shows no stream, and its name becomes free. Method: its client disconnects, and its node is killed.
func TestBackupInterrupted(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, n int) {
		m, r := newCluster(t, n)
		r.newStream(jetstream.StreamConfig{Name: "s"})
		for i := range 40 { // half of them is more than a node reads ahead
			r.send("s.a", string(noise(300<<10+i)))
		}
		dir := r.backUp("s")
		for _, kills := range []bool{false, true} {
			r.ok(r.js.DeleteStream(t.Context(), "s"))
			restorer := connected(t, m.addresses[0], nats.IgnoreDiscoveredServers())
			restorer.until("the deletion is known", func() bool {
				_, err := restorer.js.Stream(t.Context(), "s")
				return errors.Is(err, jetstream.ErrStreamNotFound)
			})
			restorer.beginRestore("s", dir)
			if _, err := r.js.Stream(t.Context(), "s"); !errors.Is(err, jetstream.ErrStreamNotFound) {
				t.Errorf("during the restore: %v", err)
			}
			if kills {
				m.servers[0].Kill()
				r.ok(m.start(0))
			}
			restorer.conn.Close()
			r.equal("what is left", r.newStream(jetstream.StreamConfig{Name: "s"}).CachedInfo().State.LastSeq, 0)
		}
	})
}

// Goal: a backup sends no more than its window, and has every key of a bucket that is written meanwhile. Method: a client that holds back
// its acknowledgements until each key has a new value.
func TestBackupOfChangingBucket(t *testing.T) {
	const keys = 40
	_, r := newCluster(t, 1)
	kv, err := r.js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b"})
	r.ok(err)
	putAll := func(ctx context.Context) {
		for k := range keys {
			_, err := kv.Put(ctx, strconv.Itoa(k), noise(256<<10+k))
			r.ok(err)
		}
	}
	putAll(t.Context())
	chunks, dir := r.subscribe("chunks", ""), t.TempDir()
	r.ok(chunks.SetPendingLimits(-1, -1))
	response, err := r.conn.Request("$JS.API.STREAM.SNAPSHOT.KV_b", []byte(`{"deliver_subject":"chunks","window_size":262144}`), limit)
	r.ok(err)
	var archive []byte
	overwrite := sync.OnceFunc(func() {
		putAll(t.Context())
		waiting, _, _ := chunks.Pending()
		r.equal("chunks beyond the first", waiting, 1)
	})
	for {
		m, err := chunks.NextMsg(limit)
		if r.ok(err); len(m.Data) == 0 {
			r.equal("the status", m.Header.Get("Status"), "204")
			break
		}
		overwrite()
		archive = append(archive, m.Data...)
		r.ok(m.Respond(nil))
	}
	want := r.contents("KV_b")
	r.ok(errors.Join(r.js.DeleteStream(t.Context(), "KV_b"), os.WriteFile(filepath.Join(dir, "backup.json"), response.Data, 0o600),
		os.WriteFile(filepath.Join(dir, archiveName), archive, 0o600)))
	r.run("stream", "restore", dir)
	r.equal("the bucket", difference(want, r.contents("KV_b")), "")
}
