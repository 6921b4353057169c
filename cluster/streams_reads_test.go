//go:build node || integration

package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// trimBeside has the log lose its records before an offset, after a stream has got what ask asks and before it decides on that.
func (u streamUser) trimBeside(to record.Offset, ask func()) {
	free := make(chan struct{})
	defer close(free)
	for range 4 + 2*u.m.config.TaskWorkers { // all workers of streams
		refusedWith(u.t, "a worker", u.m.steppers.Submit(func() { <-free }), fault.None)
	}
	synctest.Wait()
	ask()
	synctest.Wait()
	_, err := u.m.Client().DeleteRecords(u.t.Context(), u.topic, 0, to)
	refusedWith(u.t, "trim", err, fault.None)
	synctest.Wait()
}

// Goal: where all records of a response have left the log before they are read, the client gets the next ones, not an empty
// response.
// Method: trim the log under a find, and under a take.
func TestRecordsVanishBeforeTheRead(t *testing.T) {
	streaming(t, func(u streamUser) {
		u.publish("a0", "a1", "a2", "a3", "a4")
		u.queue("q", queue.Config{})
		at, found, taken := broker.At{Topic: u.topic}, make(chan reply[broker.FoundRecords], 1), make(chan reply[broker.Taken], 1)
		u.trimBeside(1, func() {
			u.m.cluster.FindRecords(at, stream.Find{By: stream.FindNext, Limit: 1}, func(a broker.FoundRecords, err error) {
				found <- reply[broker.FoundRecords]{a, err}
			})
		})
		u.is("found", get(u.t, found).answer.Records, "a1")
		u.trimBeside(3, func() {
			u.m.cluster.Take(at, stream.Take{Name: "q", Records: 2}, func(a broker.Taken, err error) { taken <- reply[broker.Taken]{a, err} })
		})
		got := get(u.t, taken).answer
		u.is("taken", got, "a3×1 a4×1")
		u.is("deliveries, with the two in vain", got.Delivered.Sequence, "4")
		u.is("out", u.describe("q").Out, "2")
	})
}

// Goal: the dead letter of a damaged record says where that was, and blocks neither its neighbours nor the queue. Method: a bit
// flips on the disk while three records are in flight.
func TestDeadLetterOfADamagedRecord(t *testing.T) {
	streaming(t, func(u streamUser) {
		const size = 100_000
		for n := range uint64(3) {
			refusedWith(u.t, "produce", u.produce(record.CodecNone, nil, record.Record{Value: marked(n, size)}), fault.None)
		}
		u.queue("q", queue.Config{DeadLetters: "dead"})
		u.is("out", len(u.take("q", 3).Records), "3")
		for range 5 { // more than a replica keeps in memory
			refusedWith(u.t, "produce", u.produce(record.CodecNone, nil, record.Record{Value: make([]byte, 900_000)}), fault.None)
		}
		spoil(u.t, u.m.dir, 1, size)
		u.settle("q", queue.Reject, 0, 1, 2)
		<-time.After(time.Second)
		got := u.of("dead").all()
		if len(got) != 3 || len(got[0].Value) != size || len(got[1].Value) != 0 || len(got[2].Value) != size {
			u.t.Fatalf("%d dead letters, or with other values", len(got))
		}
		u.is("where", string(got[1].Headers[2].Value), "1")
		u.is("why", string(got[1].Headers[5].Value), "no good (the record is left out: it is damaged)")
		u.is("the floor", u.describe("q").Floor.Next, "3")
	})
}
