//go:build integration

package connect

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// Goal: when offsets are used again, every sink delivers the new records and keeps the old ones, at once or after the remedy that it names.
// Method: the saved state has 100 records, of which 50 are committed. The targets get 100 more. The node goes back, and gets 150 new ones
// with the same timestamp. Backups are restored twice. A restart with uncommitted records ends each case.
func TestHistoryOfSinks(t *testing.T) {
	for _, c := range []struct {
		setback
		times int
	}{{restoreData, 2}, {restoreTopic, 2}, {recoverCluster, 1}, {olderCopy, 2}, {acceptLoss, 1}} {
		t.Run(c.name, func(t *testing.T) { newSinks(t, harness.Binary(t)).survive(c.setback, c.times) })
	}
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		newSinks(t, harness.EarlierBinary(t, r.Commit)).survive(restoreData, 2)
	})
}

// Goal: an upgrade and the way back are no other history. Method: each build finds records that the other has written but not committed.
func TestHistoryOutlastsUpgrade(t *testing.T) {
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		release := harness.EarlierBinary(t, r.Commit)
		t.Run("default", func(t *testing.T) {
			newSinks(t, release).changeBuilds(harness.Binary(t), release, harness.Binary(t))
		})
		t.Run("held", func(t *testing.T) {
			s := newSinks(t, release)
			succeed(t, exec.Command(harness.Binary(t), "cluster", "upgrade", "hold", "--data", s.data()).Run())
			s.changeBuilds(harness.Binary(t), release, harness.Binary(t))
			s.leaveUncommitted()
			s.command("cluster", "upgrade", "finish", "--addr", s.node.GRPC())
			s.restart()
			s.changeBuilds(harness.Binary(t))
		})
	})
}

// changeBuilds restarts the node with each binary and uncommitted records, and expects no warning.
func (s *sinks) changeBuilds(binaries ...string) {
	for _, binary := range binaries {
		s.leaveUncommitted()
		s.binary = binary
		s.restart()
		for _, name := range []string{"file", "s3", "mongodb", "nats", "http"} {
			if said := s.trouble(settings{"name": name}); said != nil {
				s.t.Error(said)
			}
		}
	}
}

// Goal: no sink skips new records after a power cut that takes only what it has written but not committed, and a crash raises no alarm.
// Method: the committed offsets go back by 100 records, and the files of the topic by 50. The log grows again before the sinks resume.
func TestHistoryOfPowerCut(t *testing.T) {
	s := newSinks(t, harness.Binary(t))
	_, err := s.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "flush.policy", Value: kadm.StringPtr("interval")}, {Name: "flush.ms", Value: kadm.StringPtr("60000")},
	}, "numbers")
	succeed(t, err)
	files := filepath.Join(s.data(), "log", "relaxed")
	for _, cut := range []bool{false, true} {
		s.send(50)
		committed, saved := s.check(), t.TempDir()
		s.send(50)
		succeed(t, os.CopyFS(saved, os.DirFS(files)))
		s.send(50)
		s.check()
		s.each("stop")
		if s.node.Kill(); cut {
			succeed(t, errors.Join(os.RemoveAll(files), os.CopyFS(files, os.DirFS(saved))))
		}
		s.start()
		s.uncommit(committed)
		s.send(150)
		s.each("resume")
		if cut {
			s.applyRemedies()
		}
		s.check()
		for _, sink := range s.all {
			if said := s.trouble(sink.config); !cut && said != nil {
				t.Error(said)
			}
		}
	}
}

// Goal: a target's offsets do not count after a volume snapshot, and kills raise no alarm. Method: the snapshot has 30 records that the
// sinks have not read. The targets get 30 more. Back at the snapshot, the log grows by 60, and one target is down until a restart.
func TestHistoryOfDiskSnapshot(t *testing.T) {
	s := newSinks(t, harness.Binary(t))
	s.replace(s.all["http"].config.with("include.digest=true"))
	for range 3 {
		s.send(30)
		s.restart()
	}
	s.leaveUncommitted()
	s.restart()
	for _, sink := range s.all {
		if said := s.trouble(sink.config); said != nil {
			t.Error(said)
		}
	}
	s.each("stop")
	s.send(30)
	goBack := s.snapshot()
	s.each("resume")
	s.send(30)
	s.check()
	goBack()
	s.send(60)
	file := filepath.Join(s.files, "out.txt")
	succeed(t, errors.Join(os.Rename(file, file+".away"), os.Mkdir(file, 0o700)))
	s.connect("resume", "file")
	s.awaitSaying("file", "not a regular file")
	s.node.Kill()
	succeed(t, errors.Join(os.Remove(file), os.Rename(file+".away", file)))
	s.start()
	s.each("resume")
	s.awaitSaying("mongodb", "both are kept")
	s.awaitSaying("nats", "longer ids")
	s.all["nats"].repeats = true
	s.all["s3"].remedy()
	s.all["keyed"].remedy()
	s.check()
	s.restart()
	for name := range s.all {
		if !slices.Contains([]string{"mongodb", "nats", "http"}, name) { // they go by digests
			s.awaitSaying(name, "never sent")
		}
	}
	if said := string(s.connect("describe", "file")); strings.Contains(said, "--older-copy") {
		t.Errorf("the node has noticed the snapshot: %s", said)
	}
	goBack() // the targets now have the offsets of a branch that the snapshot does not know
	s.send(10)
	s.each("resume")
	for name := range s.all {
		if !slices.Contains([]string{"mongodb", "nats", "http", "s3", "keyed"}, name) { // the last two wait for their remedies
			s.awaitSaying(name, "never sent")
		}
	}
}

// snapshot saves the data of the killed node. goBack spares the anchor and removes the stamp, by which the node would notice a copy.
func (w *world) snapshot() (goBack func()) {
	saved := filepath.Join(w.t.TempDir(), "saved")
	w.node.Kill()
	succeed(w.t, os.CopyFS(saved, os.DirFS(w.data())))
	w.start()
	return func() {
		w.node.Kill()
		entries, err := os.ReadDir(w.data())
		succeed(w.t, errors.Join(err, os.RemoveAll(filepath.Join(saved, "tiering"))))
		succeed(w.t, os.RemoveAll(filepath.Join(w.data(), "tiering", "stamp.json")))
		for _, e := range entries {
			if e.Name() != "tiering" {
				succeed(w.t, os.RemoveAll(filepath.Join(w.data(), e.Name())))
			}
		}
		succeed(w.t, os.CopyFS(w.data(), os.DirFS(saved)))
		w.start()
	}
}

// Goal: a file that is ahead is noticed even if the sink meets it late. Method: records are routed by their day. After the snapshot, the
// sink first writes to another file, and is killed.
func TestHistoryOfRoutedSnapshot(t *testing.T) {
	s := &sinks{world: newWorld(t)}
	config := settings{"name": "file", "connector.class": "file-sink", "file": "${topic}.txt"}.
		with("topics=numbers transforms=r transforms.r.type=TimestampRouter")
	s.all = map[string]*checkedSink{"file": {config: config, arrived: func() (all []int) {
		names, _ := filepath.Glob(filepath.Join(s.files, "*.txt"))
		for _, name := range names {
			text, err := os.ReadFile(name)
			succeed(t, err)
			all = append(all, numberFields(text)...)
		}
		return all
	}}}
	s.topic(t, "numbers")
	s.create(t, config)
	s.send(30)
	s.restart()
	goBack := s.snapshot()
	s.send(90)
	s.check()
	goBack()
	s.age = 48 * time.Hour
	s.send(30)
	s.restart()
	if said := s.trouble(config); said != nil {
		t.Error(said)
	}
	s.age = 0
	s.send(90)
	s.check()
	s.awaitSaying("file", "never sent")
}

// Goal: s3-sink skips no record of a recreated topic, and has no warning after its remedy. Method: all records have one timestamp. The
// new topic is shorter than the folder, and then longer.
func TestHistoryOfReusedFolder(t *testing.T) {
	s := &sinks{world: newWorld(t)}
	sink := s.s3Sink()
	s.all = map[string]*checkedSink{"s3": sink}
	s.topic(t, "numbers")
	s.createAll()
	s.send(60)
	s.check()
	for _, count := range []int{30, 90} {
		s.stopConnector("s3")
		_, err := s.admin.DeleteTopic(t.Context(), "numbers")
		succeed(t, err)
		s.topic(t, "numbers")
		s.send(count)
		s.each("resume")
		sink.remedy()
		sink.repeats = false
		if s.check(); s.trouble(sink.config) != nil {
			t.Error(s.trouble(sink.config))
		}
	}
}

// Goal: connectors warn of copied files until that is acknowledged. Method: the data directory is replaced by its copy.
func TestHistoryOfCopiedFiles(t *testing.T) {
	w := newWorld(t)
	w.create(t, w.fileSink().config.with("topics=numbers name=file"))
	w.copyOf(w.data())()
	w.start()
	warns := func() bool { return strings.Contains(string(w.connect("describe", "file")), "--older-copy") }
	await(t, warns, "a warning of the copy")
	if w.command("cluster", "losses", "--acknowledge", "all", "--addr", w.node.GRPC()); warns() {
		t.Error("the warning outlasts its acknowledgement")
	}
}

// uncommit takes back the offsets of stopped sinks. It keeps the rest of the metadata, which they commit before they write.
func (s *sinks) uncommit(to map[string]kadm.Offsets) {
	admin, field := kadm.NewClient(s.client(s.t)), regexp.MustCompile(`offset=\d+`)
	for group, offsets := range to {
		now, err := admin.FetchOffsets(s.t.Context(), group)
		succeed(s.t, err)
		for p, o := range offsets["numbers"] {
			o.Metadata = field.ReplaceAllString(now["numbers"][p].Metadata, fmt.Sprint("offset=", o.At))
			offsets["numbers"][p] = o
		}
		succeed(s.t, admin.CommitAllOffsets(s.t.Context(), group, offsets))
	}
}

// sinks are all those whose targets remember offsets. They read the topic numbers.
type sinks struct {
	*world
	all  map[string]*checkedSink
	sent int
	age  time.Duration // of the records to send
}

type checkedSink struct {
	config  settings
	arrived func() []int
	remedy  func() // nil if it continues by itself
	repeats bool
}

func newSinks(t *testing.T, binary string) *sinks {
	s := plannedSinks(t, binary)
	s.topic(t, "numbers")
	s.createAll()
	return s
}

// plannedSinks creates neither the sinks nor their topic.
func plannedSinks(t *testing.T, binary string) *sinks {
	w := newBackedUpWorld(t, binary)
	s := &sinks{world: w, all: map[string]*checkedSink{
		"file": w.fileSink(), "s3": w.s3Sink(), "keyed": w.keyedSink(), "nats": natsSink(t), "mongodb": mongoSink(t), "http": httpSink(t),
	}}
	for _, to := range w.targets(t, "numbers.db") {
		s.all[to.kind] = &checkedSink{
			config:  settings{"connector.class": "sql-sink", "connection.url": to.url},
			arrived: func() []int { return to.numbers("SELECT n FROM numbers") },
		}
	}
	return s
}

func (s *sinks) createAll() {
	for name, sink := range s.all {
		sink.config["name"], sink.config["topics"] = name, "numbers"
		s.create(s.t, sink.config)
	}
}

func (s *sinks) survive(b setback, times int) {
	s.leaveUncommitted()
	goBack := b.save(s.world, "numbers")
	s.each("resume")
	s.send(100)
	s.check()
	s.all["http"].repeats = b.name == restoreTopic.name // its keys have the topic's id
	for range times {
		s.each("stop")
		goBack()
		s.send(150)
		s.each("resume")
		s.applyRemedies()
		s.check()
	}
	s.leaveUncommitted()
	s.restart()
}

func (s *sinks) applyRemedies() {
	for name, sink := range s.all {
		if sink.remedy != nil {
			sink.remedy()
		}
		s.awaitSaying(name, "offsets again")
	}
}

func (s *sinks) each(verb string) { s.connect(slices.AppendSeq([]string{verb}, maps.Keys(s.all))...) }

func (s *sinks) restart() {
	s.node.Kill()
	s.start()
	s.each("resume")
	s.send(10)
	s.check()
}

func (s *sinks) send(count int) {
	c := s.client(s.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer c.Close()
	var records []*kgo.Record
	for range count {
		value := fmt.Appendf(nil, `{"n":%d}`, s.sent)
		records = append(records, &kgo.Record{Topic: "numbers", Partition: int32(s.sent % 3), Value: value, Timestamp: oneMoment.Add(-s.age)})
		s.sent++
	}
	succeed(s.t, c.ProduceSync(s.t.Context(), records...).FirstErr())
}

var oneMoment = time.Now()

// check waits until all is committed, compares the targets with what was sent, and returns the offsets by group.
func (s *sinks) check() map[string]kadm.Offsets {
	s.t.Helper()
	s.admin = kadm.NewClient(s.client(s.t)) // the cluster and the topic may have new ids
	groups := map[string]kadm.Offsets{}
	for name, sink := range s.all {
		await(s.t, func() bool {
			offsets, _ := s.admin.FetchOffsets(s.t.Context(), "connect-"+name)
			sum := 0
			offsets.Each(func(o kadm.OffsetResponse) { sum += int(o.At) })
			groups["connect-"+name] = offsets.Offsets()
			return sum > 0 && sum == s.count("numbers")
		}, "%s to commit", name)
		if got := tallyOf(sink.arrived(), s.sent); got.lost+got.foreign > 0 || got.repeated > 0 && !sink.repeats {
			s.t.Fatalf("%s, of %d records: %v", name, s.sent, got)
		}
	}
	return groups
}

// leaveUncommitted stops the sinks as a crash would: their targets have 50 records beyond their committed offsets.
func (s *sinks) leaveUncommitted() {
	s.send(50)
	earlier := s.check()
	s.send(50)
	s.check()
	s.each("stop")
	s.node.Stop() // so that no task is left to commit
	s.start()
	admin := kadm.NewClient(s.client(s.t))
	for group, offsets := range earlier {
		succeed(s.t, admin.CommitAllOffsets(s.t.Context(), group, offsets))
	}
}

var numberField = regexp.MustCompile(`"n":(\d+)`)

func numberFields(text []byte) (all []int) {
	for _, m := range numberField.FindAllSubmatch(text, -1) {
		n, _ := strconv.Atoi(string(m[1]))
		all = append(all, n)
	}
	return all
}

func (w *world) fileSink() *checkedSink {
	return &checkedSink{config: settings{"connector.class": "file-sink", "file": "out.txt"}, arrived: func() []int {
		text, _ := os.ReadFile(filepath.Join(w.files, "out.txt")) // it may be still to come
		return numberFields(text)
	}}
}

func (w *world) keyedSink() *checkedSink {
	db := servers.Postgres(w.t)
	db.Exec(w.t, "CREATE TABLE moved (n bigint)")
	to := target{rows: db.Session(w.t).Try}
	advice := regexp.MustCompile("numbers/(\\d) .*? from offset (\\d+) on.*?`(UPDATE .*?)`")
	return &checkedSink{
		config:  settings{"connector.class": "sql-sink", "connection.url": db.URL(), "pk.mode": "kafka", "pk.fields": "t,p,o"},
		arrived: func() []int { return to.numbers("SELECT n FROM numbers UNION ALL SELECT n FROM moved") },
		remedy: func() {
			for _, m := range advice.FindAllStringSubmatch(w.awaitSaying("keyed", "pk.mode=kafka"), -1) {
				rows := fmt.Sprintf("FROM numbers WHERE p = %s AND o >= %s;", m[1], m[2])
				db.Exec(w.t, "INSERT INTO moved SELECT n "+rows+"DELETE "+rows+m[3])
			}
		},
	}
}

func (w *world) s3Sink() *checkedSink {
	t, server := w.t, seaweedfs.Shared(w.t)
	prefix := filepath.Base(server.NewURL())
	client, err := minio.New(strings.TrimPrefix(server.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4(seaweedfs.S3AccessKey, seaweedfs.S3SecretKey, "")})
	succeed(t, err)
	s := &checkedSink{config: settings{
		"connector.class": "s3-sink", "store.url": server.Endpoint, "s3.bucket.name": seaweedfs.S3Bucket, "topics.dir": prefix + "/a",
		"aws.access.key.id": seaweedfs.S3AccessKey, "aws.secret.access.key": seaweedfs.S3SecretKey, "format": "values",
		"rotate.schedule.interval.ms": "100",
	}}
	s.arrived = func() (all []int) {
		for o := range client.ListObjects(t.Context(), seaweedfs.S3Bucket, minio.ListObjectsOptions{Prefix: prefix + "/", Recursive: true}) {
			body, err := client.GetObject(t.Context(), seaweedfs.S3Bucket, o.Key, minio.GetObjectOptions{})
			succeed(t, err)
			text, err := io.ReadAll(body)
			succeed(t, errors.Join(err, body.Close()))
			all = append(all, numberFields(text)...)
		}
		return all
	}
	s.remedy = func() {
		w.awaitSaying("s3", "--replace")
		s.config["topics.dir"], s.repeats = s.config["topics.dir"]+"a", true
		w.replace(s.config)
	}
	return s
}

func (w *world) replace(config settings) {
	file := filepath.Join(w.t.TempDir(), "connector.json")
	text, _ := json.Marshal(map[string]any{"name": config["name"], "config": config})
	succeed(w.t, os.WriteFile(file, text, 0o600))
	w.connect("create", file, "--replace")
}

func natsSink(t *testing.T) *checkedSink {
	n := newNATS(t)
	stream := n.stream(jetstream.StreamConfig{Name: "s"})
	var all []int
	return &checkedSink{config: settings{"connector.class": "nats-sink", "url": n.url, "subject": "s.n"}, arrived: func() []int {
		for {
			m, err := stream.GetMsg(t.Context(), uint64(len(all)+1))
			if err != nil {
				return all
			}
			all = append(all, numberFields(m.Data)[0])
		}
	}}
}

func mongoSink(t *testing.T) *checkedSink {
	db := mongoserver.New(t)
	config := settings{"connector.class": "mongodb-sink", "connection.uri": db.URI, "database": db.Name(), "collection": "to"}
	return &checkedSink{config: config, arrived: func() (all []int) {
		var documents []struct{ N int }
		cursor, err := db.Collection("to").Find(t.Context(), bson.D{})
		succeed(t, err)
		succeed(t, cursor.All(t.Context(), &documents))
		for _, d := range documents {
			all = append(all, d.N)
		}
		return all
	}}
}

// httpSink has a server that honours idempotency keys.
func httpSink(t *testing.T) *checkedSink {
	var bodies sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			bodies.LoadOrStore(r.Header.Get("Idempotency-Key"), body)
		}
	}))
	t.Cleanup(server.Close)
	return &checkedSink{config: settings{"connector.class": "http-sink", "url": server.URL}, arrived: func() (all []int) {
		for _, body := range bodies.Range {
			all = append(all, numberFields(body.([]byte))...)
		}
		return all
	}}
}
