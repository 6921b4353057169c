//go:build integration

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology"
)

// storingFeatures are the features of 0.3.0 that store something. A held upgrade sets each one up with both builds, and runs rounds
// of all of them with both builds. So whatever the new build stores for them, the release must read and continue. A feature that
// gets a format of its own needs a row here.
var storingFeatures = map[string]func(*featureUse) (round func()){
	"view": useView, "query": useQuery, "sink": useSink, "tiered": useTieredTopic, "consumer": useConsumerGroup, "share": useShareGroup,
	"stream": useStream, "actors": useActors, "schemas": useSchemas, "quota": useQuota, "source": useSource, "timers": useTimers,
	"user": useUser, "types": useTypes, "growth": useGrowth, "tables": useActorTables, "windows": useWindows,
	"sessions": useSessions, "join": useJoin, "inserts": useInserts,
}

// featureSite is where features run: a cluster or a standalone node.
type featureSite struct {
	t              *testing.T
	node           func() *harness.Server // any running one
	files, objects string                 // folders of all nodes
	rounds         map[string]func()
}

func newFeatureSite(t *testing.T, node func() *harness.Server) *featureSite {
	return &featureSite{t: t, node: node, files: t.TempDir(), objects: t.TempDir(), rounds: map[string]func(){}}
}

// options are the same for every build: going back needs no edit of them.
func (s *featureSite) options() []string {
	return []string{"--connect-files", s.files, "--object-store-url", filepath.Join(s.objects, "tiered"), "--backup-url", s.backups()}
}

func (s *featureSite) backups() string { return filepath.Join(s.objects, "backups") }

// setUp adds one use of every feature, named after the build that runs now.
func (s *featureSite) setUp(build string) {
	for feature, use := range storingFeatures {
		u := &featureUse{featureSite: s, name: feature + "_" + build}
		u.user().do("", "topic", "create", u.name, "--partitions", "3")
		s.rounds[u.name] = use(u)
	}
}

// round gives every use more input, and checks its whole result. The uses run concurrently, because most of them wait.
func (s *featureSite) round() {
	s.t.Helper()
	ended := make(chan string)
	for name, round := range s.rounds {
		go func() {
			failed := name
			defer func() { ended <- failed }() // also after t.Fatal
			round()
			failed = ""
		}()
	}
	var failed []string
	for range s.rounds {
		if name := <-ended; name != "" {
			failed = append(failed, name)
		}
	}
	if len(failed) > 0 {
		s.t.Fatalf("these did not continue: %q", failed)
	}
}

func (s *featureSite) user() sqlUser { return sqlUser{s.node(), s.t} }

func (s *featureSite) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// featureUse is one use of a feature. It has a topic of its name.
type featureUse struct {
	unacknowledged map[string]bool // the records whose acknowledgement has failed, so that they may come again

	*featureSite
	name    string
	written []string // sorted
}

// more returns the next sales, sorted, and counts them as written.
func (u *featureUse) more() (sales []string) {
	for n := range 3 * saleKeys {
		sales = append(sales, sale(len(u.written)+n))
	}
	u.written = slices.Sorted(slices.Values(append(u.written, sales...)))
	slices.Sort(sales)
	return sales
}

// produce writes more sales to a topic, and returns them sorted.
func (u *featureUse) produce(topic string) []string {
	ctx, cancel := context.WithTimeout(u.t.Context(), limit)
	defer cancel()
	c := connect(u.t, u.node().Kafka(), kgo.DefaultProduceTopic(topic))
	defer c.Close()
	var records []*kgo.Record
	sales := u.more()
	for _, text := range sales {
		k, _ := readSale(text)
		records = append(records, kgo.KeyStringRecord(fmt.Sprint(k), text))
	}
	u.ok(c.ProduceSync(ctx, records...).FirstErr())
	return sales
}

// expect waits until a result, which may be in any order, is the sorted one.
func (u *featureUse) expect(want []string, result func() []string) {
	var last strings.Builder
	harness.Await(u.t, limit, func() bool {
		got := slices.Sorted(slices.Values(result()))
		last.Reset()
		fmt.Fprint(&last, got)
		return slices.Equal(got, want)
	}, "%s to have %s; it has %v", u.name, want, &last)
}

// poll reads records until it has as many as it expects, and fails if they are others.
func (u *featureUse) poll(want []string, finish func(context.Context, *kgo.Client, []*kgo.Record) error, opts ...kgo.Opt) {
	ctx, cancel := context.WithTimeout(u.t.Context(), limit)
	defer cancel()
	c := connect(u.t, u.node().Kafka(), append(opts, kgo.ConsumeTopics(u.name))...)
	defer c.Close()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		records := c.PollFetches(ctx).Records()
		for _, r := range records {
			if !u.unacknowledged[string(r.Value)] {
				got = append(got, string(r.Value))
			}
		}
		if finish != nil && len(records) > 0 {
			u.ok(finish(ctx, c, records))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		u.t.Fatalf("%s delivers %s, want %s", u.name, got, want)
	}
}

func (u *featureUse) withClient(use func(context.Context, *client.Client)) {
	ctx, cancel := context.WithTimeout(u.t.Context(), limit)
	defer cancel()
	c, err := remote.Dial(ctx, u.node().GRPC())
	u.ok(err)
	defer func() { _ = c.Close() }()
	use(ctx, c)
}

func useView(u *featureUse) func()  { return useTotals(u, "MATERIALIZED VIEW") }
func useQuery(u *featureUse) func() { return useTotals(u, "TABLE") }

func useTotals(u *featureUse, kind string) func() {
	u.user().sql(fmt.Sprintf(`CREATE STREAM %[1]s (k INT, n BIGINT);
		CREATE %[2]s %[1]s_totals AS SELECT k, count(*), sum(n) FROM %[1]s GROUP BY k`, u.name, kind))
	return u.totalsRound()
}

func useWindows(u *featureUse) func() {
	return useTotalsOf(u, "TUMBLE(%[1]s, rowtime, INTERVAL '10000 days') GROUP BY k, window_start")
}

func useSessions(u *featureUse) func() {
	return useTotalsOf(u, "TABLE(SESSION(TABLE %[1]s PARTITION BY k, DESCRIPTOR(rowtime), INTERVAL '1 day')) GROUP BY k, window_start")
}

func useJoin(u *featureUse) func() {
	return useTotalsOf(u, "%[1]s JOIN (SELECT DISTINCT k FROM %[1]s) keys USING (k) GROUP BY k")
}

// useTotalsOf has a view whose groups are the keys all the same.
func useTotalsOf(u *featureUse, from string) func() {
	u.user().sql(fmt.Sprintf(`CREATE STREAM %[1]s (k INT, n BIGINT);
		CREATE MATERIALIZED VIEW %[1]s_totals AS SELECT k, count(*), sum(n) FROM `+from, u.name))
	return u.totalsRound()
}

// useTypes groups by a char(n) and a time, whose keys in a store would change with a database's rules and with microseconds.
func useTypes(u *featureUse) func() {
	u.user().sql(fmt.Sprintf(`SET 'dialect' = 'postgres'; CREATE STREAM %[1]s (k int, n bigint, code char(3), at timestamp);
		CREATE MATERIALIZED VIEW %[1]s_totals AS SELECT k, count(*), sum(n) FROM %[1]s
		GROUP BY k, k::char(5), coalesce(at, '2026-01-01 00:00:00.0006')`, u.name))
	return u.totalsRound()
}

// useInserts has INSERTs over several partitions, which this build writes as transactions. Constraints must wait for the upgrade's end,
// because the release would ignore them.
func useInserts(u *featureUse) func() {
	const create = "CREATE TABLE %s (n BIGINT PRIMARY KEY, k INT%s)"
	if out, err := u.user().command("sql", "-e", fmt.Sprintf(create, u.name, " CHECK (k >= 0)")).CombinedOutput(); err == nil {
		u.t.Errorf("a constraint is stored: %s", out)
	}
	u.user().sql(fmt.Sprintf(create, u.name, ""))
	rows := 0
	return func() {
		var values []string
		for range 12 {
			values, rows = append(values, fmt.Sprintf("(%d, 1)", rows)), rows+1
		}
		u.user().sql("INSERT INTO " + u.name + " VALUES " + strings.Join(values, ", "))
		u.expect([]string{fmt.Sprintf(`{"total":%d}`, rows)}, func() []string {
			out, _ := u.user().command("sql", "--output", "json", "-e", "SELECT sum(k) AS total FROM "+u.name).Output()
			return strings.Fields(string(out))
		})
	}
}

func (u *featureUse) totalsRound() func() {
	return func() {
		u.produce(u.name)
		u.expect(totalsOf(u.written), func() []string {
			out, _ := u.user().command("sql", "--output", "json", "-e", "SELECT * FROM "+u.name+"_totals").Output() // none while tasks move
			return strings.Fields(string(out))
		})
	}
}

func (u *featureUse) createConnector(properties string) {
	create := exec.Command(harness.Binary(u.t), "connect", "create", "-", "--name", u.name, "--http", u.node().HTTP())
	create.Stdin = strings.NewReader(properties)
	if out, err := create.CombinedOutput(); err != nil {
		u.t.Fatalf("create the connector: %v\n%s", err, out)
	}
}

// useSource finds a source offset that is not continued: lines would be repeated or missing.
func useSource(u *featureUse) func() {
	u.createConnector(fmt.Sprintf("connector.class=file-source\ntopic=%[1]s\nfile=%[1]s.log\n", u.name))
	return func() {
		file, err := os.OpenFile(filepath.Join(u.files, u.name+".log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		u.ok(err)
		_, err = fmt.Fprintln(file, strings.Join(u.more(), "\n"))
		u.ok(errors.Join(err, file.Close()))
		u.poll(u.written, nil, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
}

func useSink(u *featureUse) func() {
	u.createConnector(fmt.Sprintf("connector.class=file-sink\ntopics=%[1]s\nfile=%[1]s-${partition}.txt\n", u.name))
	return func() {
		u.produce(u.name)
		u.expect(u.written, func() []string { return linesOf(filepath.Join(u.files, u.name+"-*.txt")) })
	}
}

// linesOf are the sorted lines of the files that match a pattern.
func linesOf(pattern string) (lines []string) {
	names, _ := filepath.Glob(pattern)
	for _, name := range names {
		text, _ := os.ReadFile(name) // what is not read is missing from the comparison
		lines = append(lines, strings.Fields(string(text))...)
	}
	slices.Sort(lines)
	return lines
}

func useTieredTopic(u *featureUse) func() {
	u.user().do("", "topic", "alter", u.name, "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1000")
	return func() {
		u.produce(u.name)
		u.withClient(func(ctx context.Context, c *client.Client) {
			harness.Await(u.t, limit, func() bool {
				logs, err := c.DescribeLogs(ctx, u.name)
				return err == nil && !slices.ContainsFunc(logs, func(l client.PartitionLog) bool {
					return l.Tiering == nil || l.Tiering.LocalStart < l.End
				})
			}, "the records of %s to be in the object store alone", u.name)
		})
		u.poll(u.written, nil)
	}
}

func useConsumerGroup(u *featureUse) func() {
	commit := func(ctx context.Context, c *kgo.Client, records []*kgo.Record) error {
		return c.CommitRecords(ctx, records...)
	}
	return func() {
		u.poll(u.produce(u.name), commit, kgo.ConsumerGroup(u.name), kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
	}
}

// useGrowth adds a partition in each round, for which the new build would record the ends of the others.
func useGrowth(u *featureUse) func() {
	consume := useConsumerGroup(u)
	return func() {
		const exitTryAgain = 6 // as while the controller changes after a node's restart
		harness.Await(u.t, limit, func() bool {
			cmd := u.user().command("topic", "add-partitions", u.name, "1", "--quiet")
			out, err := cmd.CombinedOutput()
			if err != nil && cmd.ProcessState.ExitCode() != exitTryAgain {
				u.t.Fatalf("%s does not grow: %v\n%s", u.name, err, out)
			}
			return err == nil
		}, "%s to grow", u.name)
		consume()
	}
}

func useShareGroup(u *featureUse) func() {
	u.user().do("", "group", "config", u.name, "--set", "share.auto.offset.reset=earliest")
	var failures sync.Map // by partition, as when its leader moves; FlushAcks does not return them
	u.unacknowledged = map[string]bool{}
	accept := func(ctx context.Context, c *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			r.Ack(kgo.AckAccept)
		}
		err := c.FlushAcks(ctx)
		for _, r := range records {
			if cause, failed := failures.Load(r.Partition); failed {
				u.t.Logf("%s: the acknowledgement of %s: %v", u.name, r.Value, cause)
				u.unacknowledged[string(r.Value)] = true
			}
		}
		failures.Clear()
		return err
	}
	noteFailures := kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, r := range results {
			if r.Err != nil {
				failures.Store(r.Partition, r.Err)
			}
		}
	})
	return func() { u.poll(u.produce(u.name), accept, kgo.ShareGroup(u.name), noteFailures) }
}

func useStream(u *featureUse) func() {
	stream := u.name + "_nats"
	configs := []jetstream.ConsumerConfig{{Name: "reader", Durable: "reader"}}
	if strings.HasSuffix(u.name, "_this") { // 0.3.0 stores no ephemeral memory consumer, but must continue one that this build has stored
		configs = append(configs, jetstream.ConsumerConfig{Name: "ephemeral", MemoryStorage: true, InactiveThreshold: time.Hour})
	}
	with := func(use func(context.Context, jetstream.JetStream)) {
		ctx, cancel := context.WithTimeout(u.t.Context(), limit)
		defer cancel()
		conn, err := nats.Connect(u.node().NATS())
		u.ok(err)
		defer conn.Close()
		js, err := jetstream.New(conn)
		u.ok(err)
		use(ctx, js)
	}
	with(func(ctx context.Context, js jetstream.JetStream) {
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: stream, Subjects: []string{stream + ".>"}})
		u.ok(err)
		_, err = js.UpdateStream(ctx, jetstream.StreamConfig{Name: stream, Subjects: []string{stream + ".>"}, AllowRollup: true})
		u.ok(err)
		for _, config := range configs {
			config.AckPolicy = jetstream.AckExplicitPolicy
			_, err = js.CreateConsumer(ctx, stream, config)
			u.ok(err)
		}
	})
	return func() {
		with(func(ctx context.Context, js jetstream.JetStream) {
			consumers := make([]jetstream.Consumer, len(configs))
			for i, config := range configs {
				harness.Await(u.t, limit, func() bool { // its leader may just have changed
					var err error
					consumers[i], err = js.Consumer(ctx, stream, config.Name)
					return err == nil
				}, "the consumer %s of %s", config.Name, stream)
			}
			for _, text := range u.more() {
				harness.Await(u.t, limit, func() bool {
					// A rollup of a subject of its own removes nothing, but the index notes it.
					rollup := &nats.Msg{Subject: fmt.Sprintf("%s.%x", stream, text), Data: []byte(text), Header: nats.Header{"Nats-Rollup": {"sub"}}}
					_, err := js.PublishMsg(ctx, rollup, jetstream.WithMsgID(text))
					return err == nil
				}, "%s to take %s", stream, text)
				for i, consumer := range consumers {
					m, err := consumer.Next(jetstream.FetchContext(ctx))
					u.ok(err)
					if string(m.Data()) != text {
						u.t.Fatalf("%s delivers %s to %s, want %s", stream, m.Data(), configs[i].Name, text)
					}
					u.ok(m.DoubleAck(ctx))
				}
			}
			u.expect(u.written, func() []string { return readOrdered(ctx, js, stream, len(u.written)) })
		})
	}
}

// readOrdered returns a stream's first messages, or the text of an error. It leaves its ordered consumer behind for the next build.
func readOrdered(ctx context.Context, js jetstream.JetStream, stream string, count int) (texts []string) {
	consumer, err := js.OrderedConsumer(ctx, stream, jetstream.OrderedConsumerConfig{MaxResetAttempts: 3})
	if err != nil {
		return []string{err.Error()}
	}
	batch, err := consumer.Fetch(count, jetstream.FetchMaxWait(5*time.Second))
	if err != nil {
		return []string{err.Error()}
	}
	for m := range batch.Messages() {
		texts = append(texts, string(m.Data()))
	}
	if err := batch.Error(); err != nil {
		return []string{err.Error()}
	}
	return texts
}

// withWorker runs a worker of counting actors for the duration of use. await waits until every actor's count is within a range.
func (u *featureUse) withWorker(handle func(*apiv1.WorkBatch) *apiv1.WorkResult, use func(await func(least, most int))) {
	u.withClient(func(ctx context.Context, c *client.Client) {
		worker, err := rawworker.Connect(ctx, u.node().GRPC(), rawworker.Registration(u.name, "1"))
		u.ok(err)
		worker.Serve(handle)
		defer worker.Kill()
		use(func(least, most int) {
			inRange := fmt.Sprintf("%d to %d", least, most)
			u.expect(slices.Repeat([]string{inRange}, saleKeys), func() (counts []string) {
				for row, err := range topology.Scan(ctx, c, u.name, topology.KV("counter", serde.String, serde.JSON[int]())) {
					switch {
					case err != nil:
						return []string{err.Error()}
					case row.Value < least || row.Value > most:
						counts = append(counts, fmt.Sprintf("%s=%d", row.Key, row.Value))
					default:
						counts = append(counts, inRange)
					}
				}
				return counts
			})
		})
	})
}

// useActors also has an actor that stays blocked, with more messages in each round. The release would refuse a store that has them.
func useActors(u *featureUse) func() {
	u.user().do("", "topic", "create", u.name+".in", "--partitions", "3")
	return func() {
		u.withWorker(rawworker.CountOrRaise, func(await func(least, most int)) {
			u.user().do("raise it\n", "produce", u.name+".in", "--key", "blocked")
			u.produce(u.name + ".in")
			await(len(u.written)/saleKeys, len(u.written)/saleKeys)
		})
	}
}

// useTimers sets a timer for each sale, and counts both. The worker usually leaves before the timers are due, so the next build fires them.
func useTimers(u *featureUse) func() {
	const delayMs, fired = 3000, "fired"
	u.user().do("", "topic", "create", u.name+".in", "--partitions", "3")
	countAndSetTimers := func(b *apiv1.WorkBatch) *apiv1.WorkResult {
		result := rawworker.Count(b)
		result.Effects = nil // only replies, for which nobody waits
		for i, value := range b.Values {
			if string(value) != fired {
				_, n := readSale(string(value))
				result.Effects = append(result.Effects, &apiv1.WorkEffect{
					Message: uint32(i), Kind: apiv1.WorkEffectKind_WORK_EFFECT_KIND_SET_TIMER,
					Name: fmt.Sprint("sale", n), Value: []byte(fired), DueMs: b.NowMs + delayMs,
				})
			}
		}
		return result
	}
	return func() {
		u.withWorker(countAndSetTimers, func(await func(least, most int)) {
			before := 2 * len(u.written) / saleKeys
			if before > 0 {
				await(before, before)
			}
			sales := len(u.produce(u.name+".in")) / saleKeys
			await(before+sales, before+2*sales)
		})
	}
}

func useSchemas(u *featureUse) func() {
	request := func(method, path, body string) string {
		r, err := http.NewRequestWithContext(u.t.Context(), method, "http://"+u.node().HTTP()+"/subjects/"+u.name+path, strings.NewReader(body))
		u.ok(err)
		r.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(r)
		u.ok(err)
		text, err := io.ReadAll(response.Body)
		u.ok(errors.Join(err, response.Body.Close()))
		return strings.TrimSpace(string(text))
	}
	var fields, versions []string
	return func() {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":"int","default":0}`, len(fields)))
		versions = append(versions, fmt.Sprint(len(fields)))
		body, err := json.Marshal(map[string]string{"schema": `{"type":"record","name":"r","fields":[` + strings.Join(fields, ",") + `]}`})
		u.ok(err)
		u.expect([]string{"[" + strings.Join(versions, ",") + "]"}, func() []string {
			request(http.MethodPost, "/versions", string(body)) // repeating it adds no version
			return []string{request(http.MethodGet, "/versions", "")}
		})
	}
}

func useQuota(u *featureUse) func() {
	u.user().do("", "quota", "set", "client-id", u.name, "--produce", "1000000")
	return func() {
		if out := u.user().do("", "quota", "ls"); !strings.Contains(out, u.name) {
			u.t.Fatalf("the quota of %s is gone:\n%s", u.name, out)
		}
	}
}

// useUser has a password that SASLprep changes, for which this build stores a second entry.
func useUser(u *featureUse) func() {
	u.user().do("a long\u00a0password\n", "user", "add", u.name)
	u.user().do("", "acl", "allow", u.name, "read", "topic", u.name)
	return func() {
		for _, kind := range []string{"user", "acl"} {
			if out := u.user().do("", kind, "ls"); !strings.Contains(out, u.name) {
				u.t.Fatalf("%s ls lacks %s:\n%s", kind, u.name, out)
			}
		}
	}
}
