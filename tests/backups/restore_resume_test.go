//go:build integration

package backups

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// The size of the topic that fillWide writes, and what a node may repeat of it.
const (
	widePartitions = 20
	wideGets       = 4 // of one partition: the footers and the batches of two segments
	repeatedGets   = 4 * wideGets
)

// fillWide backs up a topic whose first segments each complete an entry of the restored log.
func fillWide(t *testing.T, m *cluster.Member) {
	createTopic(t, m.KafkaAddr(), "wide", widePartitions)
	large := "k=" + string(objectstoretest.RandomBytes(140<<10))
	for _, pairs := range [][]string{{large, large}, {"k=small"}} {
		for p := range int32(widePartitions) {
			produce(t, m.KafkaAddr(), "wide", p, pairs...)
		}
		backUp(t, m)
	}
}

// Goal: the command outlasts throttling, and after a kill repeats one partition per worker. A loss has its own exit code. Method: the
// binary, and a proxy in front of SeaweedFS that counts GETs, and throttles until the command says that it waits.
func TestRestoreThrottledAndKilled(t *testing.T) {
	t.Parallel()
	proxy, dir := seaweedfs.Shared(t).Proxy(t), t.TempDir()
	url := proxy.NewURL()
	source := start(t, cluster.Config{ObjectStore: cluster.ObjectStore{Drivers: proxy.Drivers()}, Backup: backup.Config{URL: url}}, 1)[0]
	fillWide(t, source)
	restore, started := command(t, proxy.S3, "backup", "restore", url, "--data", dir), make(chan struct{})
	var gets atomic.Int64
	var waited atomic.Bool
	proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		switch {
		case r.Method != http.MethodGet || !strings.Contains(r.URL.Path, "/data/"):
		case gets.Load() >= 20 && !waited.Load():
			return seaweedfs.SlowDown
		case gets.Add(1) == 60:
			<-started
			_ = restore.Process.Kill()
		}
		return seaweedfs.NoFault
	})
	stderr, err := restore.StderrPipe()
	check(t, errors.Join(err, restore.Start()))
	close(started)
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		waited.CompareAndSwap(false, strings.Contains(lines.Text(), "waiting up to 15 minutes"))
	}
	if err := restore.Wait(); err == nil || gets.Load() < 60 {
		t.Fatalf("it has ended after %d GETs: %v", gets.Load(), err)
	}
	out := run(t, proxy.S3, "backup", "restore", url, "--data", dir)
	if gets.Load() > widePartitions*wideGets+repeatedGets || !strings.Contains(out, "resumed") {
		t.Errorf("after %d GETs: %s", gets.Load(), out)
	}
	wantContents(t, start(t, cluster.Config{DataDir: dir}, 1)[0], "wide", contents(t, source, "wide"))

	store := proxy.Open(t, url)
	m, err := archive.Open(within(t), store, "")
	check(t, err)
	check(t, store.Delete(within(t), m.Refs()[0].Key))
	run(t, proxy.S3, "backup", "restore", url, "--data", t.TempDir(), "--exclude", "wide")
	for _, target := range [][]string{{"--data", t.TempDir()}, {"--topic", "wide", "--as", "copy", "--groups", "--http", source.HTTPAddr()}} {
		cmd := command(t, proxy.S3, append([]string{"backup", "restore", url, "--allow-partial"}, target...)...)
		if wantFailure(t, cmd, "missing: wide/0: offsets 0 to 1 (damaged"); cmd.ProcessState.ExitCode() != 7 {
			t.Errorf("%q: %v", target, cmd.ProcessState)
		}
	}
}

// Goal: a cluster that is restored with a key uploads no plaintext, and shares no id with a restore without one. Method: a plaintext
// backup, and a node that lacks the key.
func TestRestoreWithKey(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	backUp(t, start(t, l.config(), 1)[0])
	plain, err := l.backups.Restore(ctx, backup.RestoreOptions{DataDir: t.TempDir()})
	check(t, err)
	l.backups.KeyFile, l.backups.AllowPlaintext = filepath.Join(t.TempDir(), "keys"), true
	check(t, os.WriteFile(l.backups.KeyFile, []byte(encrypted.NewKey().Line()), 0o600))
	_, err = l.backups.Restore(ctx, backup.RestoreOptions{DataDir: t.TempDir(), ClusterID: plain.ClusterID})
	wantRefusal(t, err, "--key-file")
	_, err = l.restore(t, "").Backup(ctx, backup.Options{})
	wantRefusal(t, err, "the cluster encrypts its uploads")
}

// Goal: another node resumes the restore of a topic, in its survey and in its download. Method: cancel at a count of GETs.
func TestRestoreTopicResumes(t *testing.T) {
	t.Parallel()
	l := newLocation()
	source := start(t, l.config(), 1)[0]
	fillWide(t, source)
	nodes := start(t, l.config(), 3)
	var gets atomic.Int64
	for i, cancelAt := range []int64{60, 280, 0} {
		ctx, cancel := context.WithCancel(within(t))
		l.SetHook(func(request context.Context, op, key string) error {
			if op == "get" && strings.HasPrefix(key, "data/") && gets.Add(1) >= cancelAt && cancelAt > 0 {
				cancel()
				<-request.Done()
			}
			return request.Err()
		})
		_, err := nodes[i].RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{AllowPartial: true}, Topic: "wide"})
		if cancel(); (err == nil) != (cancelAt == 0) {
			t.Fatalf("attempt %d: %v", i, err)
		}
	}
	if most := int64(4 * (widePartitions*wideGets + repeatedGets)); gets.Load() > most {
		t.Errorf("a survey and three replicas took %d GETs, want at most %d", gets.Load(), most)
	}
	wantOnEachReplica(t, nodes, "wide", contents(t, source, "wide"))
}

// Goal: a topic gets three replicas while a node is down, and its groups' offsets once they have no members. Method: the node returns
// and leads.
func TestRestoreTopicWhileNodeIsDown(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	configs, _ := l.threeConfigs(t)
	nodes := startEach(t, configs...)
	m := nodes[0]
	_, err := kadm.NewClient(dial(t, m.KafkaAddr())).CreateTopic(ctx, 1, 3, nil, "orders")
	check(t, err)
	produce(t, m.KafkaAddr(), "orders", 0, "a=1", "b=2", "c=3")
	commitOffset(t, m, "reader", "orders", 2)
	backUp(t, m)
	check(t, nodes[2].Close())
	member := dial(t, m.KafkaAddr(), kgo.ConsumerGroup("reader"), kgo.ConsumeTopics("orders"))
	check(t, member.PollFetches(ctx).Err())
	o := backup.TopicOptions{Topic: "orders", As: "copy", Groups: true}
	_, err = m.RestoreTopic(ctx, o)
	wantRefusal(t, err, "stop its consumers")
	member.Close()
	r, err := m.RestoreTopic(ctx, o)
	check(t, err)
	wantRestored(t, r, "", "", "resumed", "group reader has its offsets")
	if got := committed(t, m.KafkaAddr(), "reader", "copy")[0]; got.At != 2 || got.Metadata != "kept" {
		t.Errorf("the group is at %+v", got)
	}
	want := contents(t, m, "orders")
	wantContents(t, m, "copy", want)
	nodes[2] = startEach(t, configs[2])[0]
	wantOnEachReplica(t, nodes, "copy", want)
}
