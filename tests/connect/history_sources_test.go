//go:build integration

package connect

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

var linesIn = settings{"name": "in", "connector.class": "file-source", "file": "in.txt", "topic": "lines"}

// addLines appends to the file of linesIn.
func (w *world) addLines(from, to int) {
	var text []byte
	for n := from; n < to; n++ {
		text = fmt.Appendln(text, n)
	}
	f, err := os.OpenFile(filepath.Join(w.files, "in.txt"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	succeed(w.t, err)
	_, err = f.Write(text)
	succeed(w.t, err)
	succeed(w.t, f.Close())
}

func (w *world) awaitFileRead() {
	info, err := os.Stat(filepath.Join(w.files, "in.txt"))
	succeed(w.t, err)
	end := fmt.Appendf(nil, ".%d.", info.Size())
	await(w.t, func() bool { return bytes.Contains(w.connect("offsets", "in"), end) }, "the source offset of the file's end")
}

func (w *world) startOver(name string) {
	w.connect("stop", name)
	w.connect("offsets", name, "--reset", "--yes")
	w.connect("resume", name)
}

func (w *world) keepOffsets(name string) {
	file := filepath.Join(w.t.TempDir(), "offsets.json")
	w.connect("stop", name)
	succeed(w.t, os.WriteFile(file, w.connect("offsets", name, "--output", "json"), 0o600))
	w.connect("offsets", name, "--set", file)
	w.connect("resume", name)
}

// Goal: a source reads lost records again and warns if its offsets went back too, and otherwise waits for one of its two remedies.
// Method: of 300 lines of a file, the second hundred are lost, and the third are new.
func TestHistoryOfSource(t *testing.T) {
	for _, c := range []struct {
		setback
		remedy func(*world, string)
		want   tally
	}{
		{restoreData, nil, tally{}}, {recoverCluster, nil, tally{}}, {olderCopy, nil, tally{}},
		{restoreTopic, (*world).startOver, tally{repeated: 100}}, {acceptLoss, (*world).keepOffsets, tally{lost: 100}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newBackedUpWorld(t, harness.Binary(t))
			w.addLines(0, 100)
			w.create(t, linesIn)
			w.awaitFileRead()
			w.connect("stop", "in")
			goBack := c.save(w, "lines")
			w.connect("resume", "in")
			w.addLines(100, 200)
			w.awaitFileRead()
			w.connect("stop", "in")
			goBack()
			w.admin = kadm.NewClient(w.client(t))
			w.addLines(200, 300)
			if w.connect("resume", "in"); c.remedy == nil {
				w.awaitSaying("in", "rotated files")
			} else {
				w.awaitSaying("in", "millstream connect offsets in")
				c.remedy(w, "in")
			}
			if got := tallyOf(w.numbers(t, "lines", 300+c.want.repeated-c.want.lost), 300); got != c.want {
				t.Errorf("%v, want %v", got, c.want)
			}
		})
	}
}

// Goal: a source waits at a hole in its topic, also if only 0.3.0 has run it, and names the hole once it is accepted. A webhook warns, and
// a reset source is not concerned. Method: the second of three batches is damaged in a backup, which is restored with --allow-partial.
func TestHistoryOfHole(t *testing.T) {
	t.Run("current", func(t *testing.T) { surviveHole(t, harness.Binary(t)) })
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) { surviveHole(t, harness.EarlierBinary(t, r.Commit)) })
}

func surviveHole(t *testing.T, binary string) {
	w := newBackedUpWorld(t, binary)
	w.addLines(0, 100)
	_, err := w.admin.CreateTopic(t.Context(), 1, 1, nil, "lines")
	succeed(t, err)
	w.create(t, linesIn, settings{"name": "hook", "connector.class": "webhook", "topic": "lines", "secret": "a secret of the test"})
	w.awaitFileRead()
	for _, n := range []int{damaged, 100} {
		w.addLines(n, n+1)
		w.awaitFileRead()
	}
	w.connect("stop", "in")
	url := w.backUp()
	w.node.Stop()
	damage(t, url[len("file://"):])
	w.binary = harness.Binary(t)
	succeed(t, os.RemoveAll(w.data()))
	restore := exec.Command(w.binary, "backup", "restore", url, "--data", w.data(), "--allow-partial")
	if out, err := restore.CombinedOutput(); restore.ProcessState.ExitCode() != 7 {
		t.Fatalf("%v\n%s", err, out)
	}
	w.start()
	w.admin = kadm.NewClient(w.client(t))
	w.connect("resume", "in", "hook")
	const hole = "lines/0 may lack records of the source at the offsets 100 to 100"
	w.awaitSaying("hook", "have the senders repeat")
	w.awaitSaying("in", hole)
	w.awaitSaying("in", "millstream connect offsets in")
	w.keepOffsets("in")
	w.awaitSaying("in", "unless they were set before it: "+hole)
	w.addLines(101, 102)
	w.awaitFileRead()
	w.startOver("in")
	w.awaitFileRead()
}

// Goal: a webhook warns when its topic goes back to a complete backup. Method: restore it under its own name.
func TestHistoryOfWebhookTopic(t *testing.T) {
	w := newBackedUpWorld(t, harness.Binary(t))
	_, err := w.admin.CreateTopic(t.Context(), 1, 1, nil, "lines")
	succeed(t, err)
	w.create(t, settings{"name": "hook", "connector.class": "webhook", "topic": "lines", "secret": "a secret of the test"})
	w.create(t, settings{"name": "routed", "connector.class": "webhook", "topic": "x", "secret": "a secret of the test"}.
		with("transforms=r transforms.r.type=RegexRouter transforms.r.regex=x transforms.r.replacement=lines"))
	restoreTopic.save(w, "lines")()
	w.awaitSaying("hook", "have the senders repeat")
	w.awaitSaying("routed", "have the senders repeat")
}

// Goal: a webhook warns after a restore of the cluster, and not before. Method: its status while paused, resumed and restarted.
func TestHistoryOfWebhookCluster(t *testing.T) {
	w := newBackedUpWorld(t, harness.Binary(t))
	w.create(t, settings{"name": "hook", "connector.class": "webhook", "topic": "lines", "secret": "a secret of the test"})
	restart := func() { w.node.Kill(); w.start() }
	for i, step := range []func(){restart, restoreData.save(w, ""), func() { w.connect("resume", "hook") }, restart} {
		step()
		if said := w.connect("describe", "hook"); bytes.Contains(said, []byte("cluster was restored")) != (i > 0) {
			t.Errorf("step %d: %s", i, said)
		}
	}
}

const damaged = 987654321

// damage changes the number damaged in all files of a folder.
func damage(t *testing.T, dir string) {
	succeed(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		object, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, bytes.ReplaceAll(object, fmt.Append(nil, damaged), fmt.Append(nil, damaged+1)), 0o600))
	}))
}

func (w *world) recoverPartition(node *harness.Server, partition string) {
	var said lazy
	await(w.t, func() bool {
		out, err := exec.Command(w.binary, "topic", "recover", partition, "--execute", "--addr", node.GRPC()).CombinedOutput()
		said.text = string(out)
		return err == nil
	}, "the recovery: %v", &said)
}

// Goal: a running capture stops at a hole that topic recover makes, also if only 0.3.0 has written the topic, and the remedy fills it.
// Method: the second of three rows is damaged in the only replica.
func TestHistoryOfRecoveredHole(t *testing.T) {
	t.Run("current", func(t *testing.T) { surviveRecoveredHole(t, harness.Binary(t)) })
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) { surviveRecoveredHole(t, harness.EarlierBinary(t, r.Commit)) })
}

func surviveRecoveredHole(t *testing.T, binary string) {
	w := newWorldOf(t, binary)
	p := w.newPipeline(t, postgres, servers.Postgres(t))
	name, topic := p.source["name"], p.to.Name+".public.t"
	_, err := w.admin.CreateTopic(t.Context(), 1, 1, nil, topic)
	succeed(t, err)
	p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	w.create(t, p.source)
	for i, n := range []int{1, damaged, 2} {
		p.from.Exec(t, fmt.Sprintf("INSERT INTO t VALUES (%d, repeat('x', 40000))", n)) // damage to a small batch costs its whole write
		w.records(t, topic, i+1)
	}
	w.node.Stop()
	damage(t, filepath.Join(w.data(), "log", "long"))
	w.binary = harness.Binary(t)
	w.start()
	w.client(t, kgo.ConsumeTopics(topic)) // a reader finds the damage
	w.recoverPartition(w.node, topic+"/0")
	hole := topic + "/0 may lack records of the source at the offsets 1 to 1"
	p.awaitTrouble(hole, "millstream connect offsets "+name)
	w.keepOffsets(name)
	p.awaitTrouble(hole, "accepted a gap")
	p.snapshot(report.Snapshot{Table: "t"})
	w.create(t, p.sink)
	p.awaitEqual("t")
}

// Goal: the short end of a damaged, read-only partition is no fork, so nothing is repeated once its files are back.
// Method: a file is copied through a topic, whose last batch is damaged for a while.
func TestHistoryOutlastsDamage(t *testing.T) {
	w := newWorld(t)
	_, err := w.admin.CreateTopic(t.Context(), 1, 1, nil, "lines")
	succeed(t, err)
	w.addLines(0, 100)
	w.create(t, linesIn, settings{"name": "out", "connector.class": "file-sink", "file": "out.txt", "topics": "lines"})
	awaitCopy := func(last int) (text []byte) {
		w.awaitFileRead()
		await(t, func() bool {
			text, _ = os.ReadFile(filepath.Join(w.files, "out.txt"))
			return bytes.Contains(text, fmt.Append(nil, last))
		}, "line %d", last)
		return text
	}
	awaitCopy(99)
	w.addLines(damaged, damaged+500)
	awaitCopy(damaged + 499)
	files, saved := filepath.Join(w.data(), "log", "long"), t.TempDir()
	w.node.Stop()
	succeed(t, os.CopyFS(saved, os.DirFS(files)))
	damage(t, files)
	w.start()
	w.awaitSaying("out", "waits for its repair")
	w.awaitSaying("in", "takes no writes")
	w.node.Stop()
	succeed(t, errors.Join(os.RemoveAll(files), os.CopyFS(files, os.DirFS(saved))))
	w.start()
	w.addLines(11111, 11112)
	if lines := bytes.Count(awaitCopy(11111), []byte("\n")); lines != 601 {
		t.Errorf("%d lines", lines)
	}
}

// Goal: a sink can be reset while a partition's end is damaged. Method: flush.policy=interval, where a reset looks for power cuts first.
func TestHistoryResetDuringDamage(t *testing.T) {
	w, interval := newWorld(t), "interval"
	_, err := w.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"flush.policy": &interval}, "lines")
	succeed(t, err)
	w.addLines(damaged, damaged+500)
	w.create(t, linesIn, settings{"name": "out", "connector.class": "file-sink", "file": "out.txt", "topics": "lines"})
	committed := func() int64 {
		offsets, _ := w.admin.FetchOffsets(t.Context(), "connect-out")
		return offsets["lines"][0].At
	}
	await(t, func() bool { return committed() >= 500 }, "the sink's commit")
	w.node.Stop()
	damage(t, filepath.Join(w.data(), "log"))
	w.start()
	w.awaitSaying("out", "waits for its repair")
	w.connect("stop", "out")
	w.connect("offsets", "out", "--reset", "--yes")
	if at := committed(); at > 0 {
		t.Errorf("the sink is still at offset %d", at)
	}
}

// Goal: sources whose servers keep their position wait after a restore, and their remedies bring the lost records; a binlog is read again.
// Method: PostgreSQL, MariaDB and Redis get a record before the backup and one after it.
func TestHistoryOfServers(t *testing.T) {
	w, address := newBackedUpWorld(t, harness.Binary(t)), servers.SharedRedis(t).Address
	redis, err := redigo.Dial("tcp", address)
	succeed(t, err)
	defer func() { _ = redis.Close() }()
	w.create(t, settings{
		"name": "redis", "connector.class": "redis-source", "url": "redis://" + address, "streams": "history", "topic": "entries",
		"value.field": "n", "group": "g",
	})
	slot, binlog := w.newPipeline(t, postgres, servers.Postgres(t)), w.newPipeline(t, mariadb, servers.MariaDB(t))
	both := []*pipeline{slot, binlog}
	for _, p := range both {
		p.from.Exec(t, plainTable)
		p.begin()
	}
	add := func(n int) {
		_, err := redis.Do("XADD", "history", "*", "n", n)
		succeed(t, err)
		atLeastOnce(t, n+1, func() []int { return w.numbers(t, "entries", n+1) })
		for _, p := range both {
			p.from.Exec(t, fmt.Sprintf("INSERT INTO t VALUES (%d, 'x')", n))
			p.awaitEqual("t")
		}
	}
	add(0)
	goBack := restoreData.save(w, "")
	advanced := "SELECT 1 FROM pg_replication_slots WHERE database = current_database() AND confirmed_flush_lsn > '" +
		slot.from.Rows(t, "SELECT pg_current_wal_lsn()")[0][0] + "'"
	add(1)
	session := slot.from.Session(t)
	await(t, func() bool { return len(session.Rows(t, advanced)) > 0 }, "the slot to advance")
	goBack()
	w.admin = kadm.NewClient(w.client(t))
	w.keepOffsets("redis") // setting offsets before the first run must not hide the restore
	w.connect("resume", slot.source["name"], slot.sink["name"], binlog.source["name"], binlog.sink["name"])
	w.awaitSaying("redis", "XGROUP SETID STREAM g ID")
	_, err = redis.Do("XGROUP", "SETID", "history", "g", 0)
	succeed(t, err)
	w.keepOffsets("redis")
	slot.awaitTrouble("restored", "--reset")
	w.startOver(slot.source["name"])
	add(2)
	for _, p := range both {
		w.records(t, p.to.Name+"."+p.space+".t", 3)
	}
}

// Goal: running tasks notice topic recover. Method: on three nodes, the only replica of a topic between a source and a sink is lost.
func TestHistoryOfRecoveredPartition(t *testing.T) {
	w, nodes := newTrio(t)
	w.binary = harness.Binary(t)
	_, err := w.admin.CreateTopic(t.Context(), 1, 1, nil, "lines")
	succeed(t, err)
	w.addLines(0, 100)
	w.create(t, linesIn, settings{"name": "out", "connector.class": "file-sink", "file": "out.txt", "topics": "lines"})
	awaitLines := func(n int) {
		await(t, func() bool {
			text, _ := os.ReadFile(filepath.Join(w.files, "out.txt"))
			return bytes.Count(text, []byte("\n")) == n
		}, "%d lines", n)
	}
	awaitLines(100)
	w.awaitFileRead()
	topics, err := w.admin.ListTopics(t.Context(), "lines")
	succeed(t, err)
	victim := nodes[fmt.Sprint("member-", topics["lines"].Partitions[0].Replicas[0])]
	victim.Kill()
	var survivor *harness.Server
	for _, node := range nodes {
		if node != victim {
			survivor, w.http = node, node.HTTP()
		}
	}
	w.recoverPartition(survivor, "lines/0")
	w.awaitSaying("in", "had written up to 100")
	w.awaitSaying("out", "offsets again")
	w.addLines(100, 150)
	w.startOver("in")
	awaitLines(250)
}

// Goal: 0.3.0 continues after this build has stored a branch, its copy and an accepted gap, and this build does afterwards.
// Method: a file is copied through a topic, which is restored during a held upgrade.
func TestHistoryDuringHeldUpgrade(t *testing.T) {
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		release, lines := harness.EarlierBinary(t, r.Commit), 0
		w := newBackedUpWorld(t, release)
		w.addLines(0, 0)
		w.create(t, linesIn, settings{"name": "out", "connector.class": "file-sink", "file": "out.txt", "topics": "lines"})
		copyOn := func(binary string) {
			w.node.Stop()
			w.binary = binary
			w.start()
			w.addLines(lines, lines+10)
			lines += 10
			w.awaitFileRead()
			await(t, func() bool {
				text, _ := os.ReadFile(filepath.Join(w.files, "out.txt"))
				return bytes.Count(text, []byte("\n")) == lines
			}, "%d lines", lines)
		}
		copyOn(release)
		w.binary = harness.Binary(t)
		w.command("cluster", "upgrade", "hold", "--data", w.data())
		copyOn(w.binary)
		goBack := restoreTopic.save(w, "lines")
		copyOn(w.binary)
		w.connect("stop", "in", "out")
		w.admin = kadm.NewClient(w.client(t))
		goBack()
		w.connect("resume", "out")
		w.keepOffsets("in")
		w.awaitSaying("in", "accepted a gap")
		copyOn(w.binary)
		if lag := w.command("group", "lag", "connect-out~history", "--addr", w.node.GRPC()); bytes.Contains(lag, []byte("lines")) {
			t.Errorf("the history group lags: %s", lag)
		}
		copyOn(release)
		copyOn(harness.Binary(t))
	})
}
