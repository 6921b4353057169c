//go:build node || integration

package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: an operator finds the transaction that holds a reader up, and ends it; the reader goes on, and its group has no lag.
// Method: command lines from within a transaction that stands between two plain records.
func TestTxn(t *testing.T) {
	env := memberWith(t, 1, "t")
	prints := func(pattern, line string) {
		t.Helper()
		if o := commandLine(t, "", env, strings.Fields(line)...).must(t, 0); !regexp.MustCompile(pattern).MatchString(o.stdout) {
			t.Errorf("%s printed %q, want %q", line, o.stdout, pattern)
		}
	}
	fails := func(code int, says, line string) {
		t.Helper()
		commandLine(t, "", env, strings.Fields(line)...).must(t, code).says(t, says)
	}
	prints(`^\[\]\n$`, "txn ls --output json")
	fails(exitNotFound, "txn ls --all", "txn describe stuck")
	cl, err := remote.Dial(t.Context(), strings.TrimPrefix(env[0], "MILLSTREAM_ADDR="), remote.WithClientID("billing"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cl.Close() }()
	commandLine(t, "a\n", env, "produce", "t").must(t, 0)
	err = cl.Transact(t.Context(), "stuck", func(tx *client.Tx) error {
		if _, err := tx.Produce(t.Context(), client.Record{Topic: "t", Value: []byte("x")}); err != nil {
			return err
		}
		commandLine(t, "b\n", env, "produce", "t").must(t, 0)
		prints(`^a\n$`, "consume t --exit-at-end --read-committed")
		prints(`\nstuck\tOngoing\t\d+\t\d+\tbilling\t[\d.]+m?s\tt 0\n$`, "txn ls")
		prints(`(?s)client +billing\n.*timeout +1m0s\n.*\nt\t0\t1\n$`, "txn describe stuck")
		told := commandLine(t, "", env, "txn", "ls", "--output", "json").must(t, 0).stdout +
			commandLine(t, "", env, "txn", "describe", "stuck", "--output", "json").must(t, 0).stdout
		golden(t, "txn.txt", regexp.MustCompile(`("producer"|"age_ms"): \d+`).ReplaceAllString(told, "$1: N"))
		prints(`^stuck\n$`, "__complete txn describe s")
		prints(`^$`, "__complete txn describe t") // a topic
		prints(`^stuck\n$`, "__complete txn abort s")
		prints(`(?s)^id: stuck\n.*holds:`, "txn describe stuck --output yaml")
		d, err := cl.DescribeTransaction(t.Context(), "stuck")
		fails(exitNotFound, "aborted by that", fmt.Sprint("txn abort --yes --producer ", d.Producer))
		fails(exitUsage, "one ID, or --producer", "txn abort")
		fails(exitUsage, "--yes", "txn abort stuck")
		prints(`^would abort the transaction of stuck in t 0\n$`, "txn abort stuck --dry-run")
		prints(`^aborted the transaction of stuck`, "txn abort stuck --yes")
		return err
	})
	if !errors.Is(err, fault.ProducerFenced) {
		t.Errorf("the producer heard %v", err)
	}
	fails(exitConflict, "Abort", "txn abort stuck --yes")
	prints(`^stuck\n$`, "txn ls --all --output name")
	prints(`^a\nx\nb\n$`, "consume t --exit-at-end")
	prints(`^a\nb\n$`, "consume t --exit-at-end --read-committed")
	prints(`^a\nb\n$`, "consume t --exit-at-end --read-committed -g readers")
	prints(`\nt\t0\t4\t4\t0\t`, "group lag readers")
}

// Goal: a dump tells records of transactions and their ends from plain batches. Method: a batch of each kind.
func TestDumpOfTransactions(t *testing.T) {
	var b record.Builder
	if err := b.Append(&record.Record{}); err != nil {
		t.Fatal(err)
	}
	plain := slices.Clone(b.Frame())
	b.StampTransactional(1, 0, 0)
	for want, batch := range map[string][]byte{
		"": plain, "records": b.Frame(), "commit": record.Marker{Commit: true}.Frame(0, 0), "abort": record.Marker{}.Frame(0, 0),
		"marker": record.Batch(record.Marker{}.Frame(0, 0)).AppendEmptied(nil),
	} {
		if got := new(dump).batch(batch); got.Transaction != want || got.CRC != "ok" {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

// forgetful is a cluster whose coordinators know, of the transactions that are open in its topic t, only those in known.
type forgetful struct {
	client.Transport
	client.TransactionTransport
	open, aborted []client.OpenTransaction
	known         []client.TransactionDescription
}

func (f *forgetful) Metadata(context.Context, bool, ...string) ([]client.TopicMetadata, error) {
	return []client.TopicMetadata{{Name: "t", Partitions: make([]client.PartitionMetadata, 2)}}, nil
}

func (f *forgetful) ListTransactions(context.Context) ([]client.TransactionDescription, error) {
	return f.known, nil
}

func (f *forgetful) OpenTransactions(context.Context, []client.TopicPartition) ([]client.OpenTransaction, error) {
	return f.open, nil
}

func (f *forgetful) AbortInPartition(_ context.Context, o client.OpenTransaction) error {
	f.aborted = append(f.aborted, o)
	return nil
}

func (f *forgetful) Close() error { return nil }

// Goal: what hangs is listed by producer, and aborted in all partitions of the one that is named and of no other. Method: a
// stand-in for the cluster, since a real one lets nothing hang.
func TestTxnHanging(t *testing.T) {
	first, second := client.TopicPartition{Topic: "t"}, client.TopicPartition{Topic: "t", Partition: 1}
	f := &forgetful{open: []client.OpenTransaction{
		{TopicPartition: first, Producer: 8, LastWriteMs: 9000},
		{TopicPartition: first, Producer: 7, Epoch: 3, LastWriteMs: 5000},
		{TopicPartition: second, Producer: 7, Epoch: 3, LastWriteMs: 6000},
	}}
	want := "[[- Hanging 7 3 - 5s t 0,1] [- Hanging 8 0 - 1s t 0]]"
	if got := fmt.Sprint(txnListing(hangingRows(f.open, time.UnixMilli(10_000))).rows); got != want {
		t.Errorf("listed %s, want %s", got, want)
	}
	cl := client.New(f)
	defer func() { _ = cl.Close() }()
	a, err := planHangingAbort(t.Context(), cl, 7)
	if err == nil {
		err = a.do(t.Context(), cl)
	}
	if err != nil || fmt.Sprint(f.aborted) != fmt.Sprint(f.open[1:]) {
		t.Errorf("aborted %v: %v", f.aborted, err)
	}
}

// Goal: what has stopped hanging while a person was asked is not aborted: that would tear a transaction that has a coordinator.
// Method: between question and answer the producer begins another one in the same epoch.
func TestTxnHangingEndsMeanwhile(t *testing.T) {
	f := &forgetful{open: []client.OpenTransaction{{TopicPartition: client.TopicPartition{Topic: "t"}, Producer: 7, First: 5}}}
	cl := client.New(f)
	defer func() { _ = cl.Close() }()
	a, err := planHangingAbort(t.Context(), cl, 7)
	if err != nil {
		t.Fatal(err)
	}
	f.known = []client.TransactionDescription{ongoing("pay", 7, f.open[0].TopicPartition)}
	var refusal *failure
	if err := a.do(t.Context(), cl); !errors.As(err, &refusal) || refusal.code != exitConflict || len(f.aborted) > 0 {
		t.Errorf("aborted %v: %v", f.aborted, err)
	}
}

func ongoing(id string, producer record.ProducerID, in ...client.TopicPartition) client.TransactionDescription {
	return client.TransactionDescription{Transactor: client.Transactor{ID: id, Producer: producer}, State: "Ongoing", Partitions: in}
}

// mute is forgetful, and its partitions do not answer.
type mute struct{ forgetful }

func (*mute) OpenTransactions(context.Context, []client.TopicPartition) ([]client.OpenTransaction, error) {
	return nil, fault.New(fault.Unknown, "no answer") // which is not asked for again
}

// Goal: a transaction is described also where one of its topics does not answer, and the exit code says that a part is missing.
// Method: a stand-in for the cluster.
func TestTxnDescribeInPart(t *testing.T) {
	cl := client.New(&mute{})
	defer func() { _ = cl.Close() }()
	var out strings.Builder
	s := &shell{Process: Process{Stdout: &out}}
	err := s.describeTxn(t.Context(), cl, "table", ongoing("pay", 7, client.TopicPartition{Topic: "t"}))
	var f *failure
	if !errors.As(err, &f) || f.code != exitPartial || !strings.Contains(out.String(), "partitions  t 0") {
		t.Errorf("printed %q: %v", out.String(), err)
	}
}
