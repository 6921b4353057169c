//go:build integration

package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// segmentKeys lists a topic's objects in the newest backup, by partition and offset.
func (l location) segmentKeys(t *testing.T, topic string) (keys []string) {
	m := l.manifest(t, "")
	for n, log := range m.Topics[topic] {
		for _, s := range log.Segments {
			keys = append(keys, s.Ref(archive.PartitionOf(m.Table.Topics[topic], n)).Key)
		}
	}
	return keys
}

// damageText flips a bit of a text in an object. A second call repairs it.
func (l location) damageText(t *testing.T, key, text string) {
	object, err := objectstore.GetBytes(within(t), l, key, 1<<20)
	check(t, err)
	l.Damage(key, bytes.Index(object, []byte(text[1:]))-1)
}

func commitOffset(t *testing.T, m *cluster.Member, group, topic string, at int64) {
	offsets := kadm.Offsets{topic: {0: {Topic: topic, At: at, LeaderEpoch: -1, Metadata: "kept"}}}
	check(t, kadm.NewClient(dial(t, m.KafkaAddr())).CommitAllOffsets(within(t), group, offsets))
}

func wantRestored(t *testing.T, r backup.Restored, missing, withheld string, notes ...string) {
	t.Helper()
	var got []string
	for _, m := range r.Missing {
		got = append(got, fmt.Sprintf("%s/%d %d-%d %s", m.Topic, m.Partition, m.From, m.To, m.Reason))
	}
	unsaid := func(note string) bool { return !strings.Contains(fmt.Sprint(r.Notes), note) }
	if strings.Join(got, ", ") != missing || strings.Join(r.Withheld, " ") != withheld || slices.ContainsFunc(notes, unsaid) {
		t.Fatalf("missing %q, withheld %q, notes %q; want %q, %q, %q", got, r.Withheld, r.Notes, missing, withheld, notes)
	}
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("%v, want an error with %q", err, text)
	}
}

func restoreWarning(t *testing.T, m *cluster.Member) string {
	s, err := m.Client().ClusterState(within(t))
	check(t, err)
	for _, c := range s.Checks {
		if c.Name == "restore" {
			return c.Says
		}
	}
	return ""
}

func (l location) threeConfigs(t *testing.T) (configs []cluster.Config, links []string) {
	configs = clustertest.Founders(t, l.config(), 3)
	return configs, configs[0].Join
}

func wantOnEachReplica(t *testing.T, nodes []*cluster.Member, topic string, want []string) {
	t.Helper()
	for _, m := range nodes {
		clustertest.Await(t, "the next leader", func() bool { return m.Client().TransferLeader(within(t), topic, 0, m.ID()) == nil })
		wantContents(t, m, topic, want)
	}
}

// Goal: a changed byte costs one batch, and three nodes agree on that. Withheld topics are named, and can be filled later. Method:
// the object is repaired once before a node's survey, and once after it.
func TestRestorePastDamage(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	source := start(t, l.config(), 1)[0]
	for topic, policy := range map[string]string{"clicks": "delete", "payments": "delete", "logs": "delete", "prices": "compact"} {
		createTopic(t, source.KafkaAddr(), topic, 1, "cleanup.policy="+policy)
		produce(t, source.KafkaAddr(), topic, 0, "a=first", "b=second", "c=third")
		commitOffset(t, source, "reader", topic, 1)
	}
	backUp(t, source)
	toggle := func(backup.Restored) { l.damageText(t, l.segmentKeys(t, "clicks")[0], "second") }
	toggle(backup.Restored{})
	l.damageText(t, l.segmentKeys(t, "prices")[0], "second")
	configs, links := l.threeConfigs(t)
	o := backup.RestoreOptions{Nodes: links, Exclude: []string{"lgos"}}
	restore := func(node int) (backup.Restored, error) {
		o.Node, o.DataDir = node, configs[node-1].DataDir
		return l.backups.Restore(ctx, o)
	}
	_, err := restore(1)
	wantRefusal(t, err, "correct --exclude")
	o.Exclude = []string{"lo*"}
	_, err = restore(1)
	wantRefusal(t, err, "--allow-partial")
	o.AllowPartial = true
	for node := 1; node <= 3; node++ {
		if node == 3 {
			toggle(backup.Restored{})
			_, err = restore(node)
			wantRefusal(t, err, "damaged or repaired since")
			toggle(backup.Restored{})
			o.Planned = toggle
		}
		r, err := restore(node)
		check(t, err)
		wantRestored(t, r, "clicks/0 1-2 damaged, logs/0 0-3 excluded, prices/0 1-2 damaged", "logs prices", "group reader has not read")
		o.ClusterID = r.ClusterID
	}
	nodes := startEach(t, configs...)
	m := nodes[0]
	for _, node := range nodes {
		wantLossWarnings(t, node, "clicks/0: offsets 1 to 1")
	}
	wantOnEachReplica(t, nodes, "clicks", slices.Delete(contents(t, source, "clicks"), 1, 2))
	wantContents(t, m, "payments", contents(t, source, "payments"))
	if says := restoreWarning(t, m); !strings.Contains(says, "logs, prices") {
		t.Errorf("health says %q", says)
	}
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Topic: "logs"})
	check(t, err)
	wantContents(t, m, "logs", contents(t, source, "logs"))
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Topic: "prices"})
	wantRefusal(t, err, "is withheld")
	url := "http://" + m.HTTPAddr() + "/api/v1/backups/restore"
	_, body := request(t, http.DefaultClient, http.MethodPost, url, `{"topic":"prices","allow_partial":true}`)
	if !strings.Contains(body, `"from":1,"to":2`) || restoreWarning(t, m) != "" || committed(t, m.KafkaAddr(), "reader", "logs")[0].At != 1 {
		t.Fatalf("%s; health says %q", body, restoreWarning(t, m))
	}
	wantOnEachReplica(t, nodes, "prices", slices.Delete(contents(t, source, "prices"), 1, 2))
}

// Goal: an aborted record does not become committed when its marker is lost, a consumer gets past a gap at the end, and an archived
// object has its remedy. Method: a backup after each step gives each its own segment.
func TestRestoreWithoutMarker(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	m := start(t, l.config(), 1)[0]
	createTopic(t, m.KafkaAddr(), "log", 1)
	c := dial(t, m.KafkaAddr(), kgo.TransactionalID("writer"))
	for _, commit := range []kgo.TransactionEndTry{false, true} {
		check(t, errors.Join(c.BeginTransaction(), c.ProduceSync(ctx, &kgo.Record{Topic: "log"}).FirstErr()))
		backUp(t, m)
		check(t, c.EndTransaction(ctx, commit))
		read(t, m.KafkaAddr(), "log") // it waits for the marker
		backUp(t, m)
	}
	produce(t, m.KafkaAddr(), "log", 0, "a=1", "b=2")
	backUp(t, m)
	keys := l.segmentKeys(t, "log")
	l.SetHook(func(_ context.Context, op, key string) error {
		if op == "get" && key == keys[1] {
			return objectstore.ErrArchived
		}
		return nil
	})
	o := backup.TopicOptions{Topic: "log", As: "copy"}
	_, err := m.RestoreTopic(ctx, o)
	wantRefusal(t, err, "objects to retrieve")
	check(t, l.Delete(ctx, keys[4]))
	o.AllowPartial = true
	r, err := m.RestoreTopic(ctx, o)
	check(t, err)
	wantRestored(t, r, "log/0 0-1 undecided, log/0 1-2 damaged, log/0 4-6 damaged", "", "restore-object", "is not whole")
	k := m.Client().Consumer(client.ReadCommitted)
	defer k.Close()
	check(t, k.Assign(ctx, "copy", client.FromEarliest(), 0))
	got, err := k.Poll(ctx)
	if err != nil || len(got) != 1 || got[0].Offset != 2 || k.Positions()[0].Offset != 6 {
		t.Errorf("%+v up to %v: %v", got, k.Positions(), err)
	}
}

// Goal: a tiered topic is restored with gaps, on three nodes and into a bucket that forbids overwriting. Method: enough segments for
// pages; one is missing and one damaged.
func TestRestoreTieredIntoLockedBucket(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	c := l.config()
	c.ObjectStore.URL = "mem://tiered"
	source := start(t, c, 1)[0]
	fillTiered(t, source, 100)
	clustertest.Await(t, "remote segments", func() bool {
		backUp(t, source)
		return strings.Count(fmt.Sprint(l.segmentKeys(t, "history")), ".tiered") >= 90
	})
	all, keys := read(t, source.KafkaAddr(), "history"), l.segmentKeys(t, "history")
	check(t, errors.Join(source.Close(), l.Delete(ctx, keys[10])))
	l.Damage(keys[21], 30)
	m := start(t, c, 3)[0]
	l.SetHook(func(_ context.Context, op, key string) error {
		if op == "put" && slices.Contains(l.Keys(), key) {
			return objectstore.ErrDenied
		}
		return nil
	})
	for name, local := range map[string]bool{"remote": false, "local": true} {
		r, err := m.RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{AllowPartial: true, Local: local}, Topic: "history", As: name})
		check(t, err)
		want := slices.DeleteFunc(slices.Clone(all), func(rec *kgo.Record) bool {
			return slices.ContainsFunc(r.Missing, func(m backup.Missing) bool { return m.From <= rec.Offset && rec.Offset < m.To })
		})
		same := func(a, b *kgo.Record) bool { return a.Offset == b.Offset && bytes.Equal(a.Value, b.Value) }
		if got := read(t, m.KafkaAddr(), name); len(r.Missing) < 2 || len(want) < len(all)-6 || !slices.EqualFunc(got, want, same) {
			t.Errorf("%s has %d records, want %d of %d; missing: %v", name, len(got), len(want), len(all), r.Missing)
		}
	}
}

// Goal: a SQL query does not run without its changelog, its offsets or unread input, and creating it again repairs it. A stream
// waits without its state. Method: each topic's objects are lost in turn.
func TestRestoreWithholdsState(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	c := l.config()
	c.SQL = &statements.Config{}
	m := start(t, c, 1)[0]
	cli := func(args ...string) string {
		out, _ := command(t, seaweedfs.S3{}, append(args, "--http", m.HTTPAddr())...).CombinedOutput() // the output is checked
		return string(out)
	}
	const table = "SET 'auto.offset.reset' = 'earliest'; CREATE TABLE totals AS SELECT k, sum(n) AS total FROM credits GROUP BY k"
	hasSum := func() bool { return strings.Contains(cli("sql", "-e", "SELECT * FROM totals"), "4711") }
	createTopic(t, m.KafkaAddr(), "credits", 1, "retention.ms=3600000")
	createTopic(t, m.KafkaAddr(), "spare", 1)
	produce(t, m.KafkaAddr(), "credits", 0, `={"k":1,"n":4700}`, `={"k":1,"n":11}`)
	t.Log(cli("sql", "-e", "CREATE STREAM credits (k INT, n INT) WITH (KAFKA_TOPIC = 'credits', VALUE_FORMAT = 'JSON');"+table))
	clustertest.Await(t, "the sum", hasSum)
	check(t, fillStream(t, m, "a", "b", "c").DeleteMsg(ctx, 2))
	made, changelog := l.manifest(t, backUp(t, m).ID), ""
	for name := range made.Topics {
		if strings.HasSuffix(name, "-changelog") {
			changelog = name
		}
	}
	for app := range made.Table.Apps {
		check(t, m.Client().PauseApp(ctx, app))
	}
	produce(t, m.KafkaAddr(), "credits", 0, `={"k":2,"n":1}`)
	backUp(t, m)
	wantApplicationProtected(t, l, changelog)
	for _, topics := range [][2]string{
		{"credits", "credits"}, {config.QueuesTopic, "ORDERS"}, {config.OffsetsTopic, changelog}, {changelog, changelog},
	} {
		lost := l.segmentKeys(t, topics[0])
		l.SetHook(func(_ context.Context, _, key string) error {
			if slices.Contains(lost, key) {
				return objectstore.ErrNotFound
			}
			return nil
		})
		c.DataDir = t.TempDir()
		r, err := l.backups.Restore(ctx, backup.RestoreOptions{Source: backup.Source{AllowPartial: true}, DataDir: c.DataDir})
		if err != nil || !slices.Equal(r.Withheld, topics[1:]) {
			t.Fatalf("without %s, %q are withheld: %v", topics[0], r.Withheld, err)
		}
	}
	m = start(t, c, 1)[0]
	clustertest.Await(t, "the sum as of the backup", hasSum)
	if says := cli("sql", "-e", "SHOW QUERIES"); strings.Contains(says, "RUNNING") || !strings.Contains(restoreWarning(t, m), changelog) {
		t.Fatalf("the query says %s, and health %q", says, restoreWarning(t, m))
	}
	check(t, m.Client().DeleteTopic(ctx, changelog))
	clustertest.Await(t, "the name of the query in its loss", func() bool {
		losses, err := m.Client().ReviewLosses(ctx)
		return err == nil && strings.Contains(fmt.Sprint(losses), "SQL query sql-totals")
	})
	t.Log(cli("sql", "-e", "DROP TABLE totals DELETE TOPIC;"+table))
	clustertest.Await(t, "the sum and good health", func() bool {
		losses, err := m.Client().ReviewLosses(ctx)
		return err == nil && len(losses) == 0 && hasSum() && restoreWarning(t, m) == ""
	})
}

// wantApplicationProtected withholds the input and the changelog of a query. No command may part its offsets from its state by accident.
func wantApplicationProtected(t *testing.T, l location, changelog string) {
	ctx, c := within(t), l.config()
	c.DataDir = t.TempDir()
	_, err := l.backups.Restore(ctx, backup.RestoreOptions{DataDir: c.DataDir, Exclude: []string{"credits", "spare", changelog}})
	check(t, err)
	c.GRPC = "127.0.0.1:0"
	m := start(t, c, 1)[0]
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Topic: "spare", As: "credits"})
	wantRefusal(t, err, "do not fit the records of topic spare")
	o := backup.TopicOptions{Source: backup.Source{NoExpiry: true}, Topic: "credits"}
	_, err = m.RestoreTopic(ctx, o)
	wantRefusal(t, err, "app reset")
	o.AllowPartial = true
	r, err := m.RestoreTopic(ctx, o)
	check(t, err)
	wantRestored(t, r, "", "", "count records twice")
	wantLossWarnings(t, m, "the withheld topic was replaced")
	run(t, seaweedfs.S3{}, "topic", "delete", "spare", "--yes", "--addr", m.GRPCAddr())
	wantFailure(t, command(t, seaweedfs.S3{}, "topic", "delete", changelog, "--yes", "--addr", m.GRPCAddr()), "app reset")
}

// Goal: a backup that has skipped a partition needs consent, and no group then skips new records. Method: a manifest as such a backup
// writes it.
func TestRestorePartialBackup(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	m := start(t, l.config(), 1)[0]
	for _, topic := range []string{"logs", "single"} {
		createTopic(t, m.KafkaAddr(), topic, 1)
		produce(t, m.KafkaAddr(), topic, 0, "a=1", "b=2")
	}
	commitOffset(t, m, "reader", "single", 2)
	complete := backUp(t, m)
	made, err := m.Backup(ctx, backup.Options{Exclude: []string{"logs"}})
	check(t, err)
	manifest := l.manifest(t, made.ID)
	manifest.Topics["single"][0] = archive.Log{Epochs: []archive.Epoch{{Epoch: 1}}}
	manifest.Missing = append(manifest.Missing, backup.Missing{Topic: "single", To: -1, Reason: backup.Unavailable})
	object, err := archive.Encode(manifest)
	check(t, errors.Join(err, objectstore.PutBytes(ctx, l, "backups/"+made.ID+".manifest", object)))

	c, partial := l.config(), backup.Source{AllowPartial: true}
	c.DataDir = t.TempDir()
	_, err = l.backups.Restore(ctx, backup.RestoreOptions{DataDir: c.DataDir})
	wantRefusal(t, err, "is partial")
	r, err := l.backups.Restore(ctx, backup.RestoreOptions{Source: partial, DataDir: c.DataDir})
	check(t, err)
	wantRestored(t, r, "logs/0 0-2 excluded, single/0 0--1 unavailable", "logs single", "--id "+complete.ID)
	m = start(t, c, 1)[0]
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Source: partial, Topic: "logs"})
	wantRefusal(t, err, "was excluded")
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Source: partial, Topic: "single"})
	if got, ok := committed(t, m.KafkaAddr(), "reader", "single")[0]; err != nil || !ok || got.At != 0 {
		t.Fatalf("the group is at %+v: %v", got, err)
	}
	made, err = m.Backup(ctx, backup.Options{Exclude: []string{"logs"}})
	check(t, err)
	if says := restoreWarning(t, l.restore(t, made.ID)); !strings.Contains(says, "logs") {
		t.Errorf("after a second backup and restore, health says %q", says)
	}
}

// Goal: a topic that is withheld for its own gaps needs no consent once the backup is whole again. Method: hide its segment for a time.
func TestWithheldTopicFromRepairedBackup(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	source, c := start(t, l.config(), 1)[0], l.config()
	createTopic(t, source.KafkaAddr(), "prices", 1, "cleanup.policy=compact")
	produce(t, source.KafkaAddr(), "prices", 0, "a=1")
	backUp(t, source)
	lost := map[string]error{l.segmentKeys(t, "prices")[0]: objectstore.ErrNotFound}
	l.SetHook(func(_ context.Context, _, key string) error { return lost[key] })
	c.DataDir = t.TempDir()
	_, err := l.backups.Restore(ctx, backup.RestoreOptions{Source: backup.Source{AllowPartial: true}, DataDir: c.DataDir})
	check(t, err)
	m := start(t, c, 1)[0]
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Topic: "prices"})
	wantRefusal(t, err, "is withheld")
	l.SetHook(nil)
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Topic: "prices"})
	check(t, err)
	wantContents(t, m, "prices", contents(t, source, "prices"))
}
