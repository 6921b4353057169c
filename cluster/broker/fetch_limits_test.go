package broker_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// limited asks for partitions in an order, under limits of the response and of each partition.
func limited(answer, partition int, from []record.Offset, order ...int) broker.Fetch {
	f := broker.Fetch{MinBytes: 1, MaxBytes: answer, Deadline: soon()}
	for _, p := range order {
		f.Partitions = append(f.Partitions, broker.FetchPartition{
			Topic: "t", Partition: record.Partition(p), From: from[p], MaxBytes: partition,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		})
	}
	return f
}

// Goal: only the first batch of a response may be larger than the response or its partition may be; and whoever begins with
// another partition each time reads all of them to their end, also beside partitions that always have more. Method: batches of
// 900 bytes and small ones under limits of about 1000, in memory, on the disk, and one of each; the reader moves partitions that
// gave something to the end of its list, as Kafka's consumer does.
func TestFetchLimits(t *testing.T) {
	const batches = 8
	for name, tail := range map[string]int{"memory": 0, "disk": 1, "both": 5000} {
		for limits, l := range map[string][2]int{
			"answer": {1100, 1 << 20}, "partition": {1 << 20, 500}, "none": {0, 0},
		} {
			t.Run(name+", "+limits, func(t *testing.T) {
				m := start(t, 3, func(m *member) { m.tail = tail })
				for i := range batches {
					m.put(0, 900)
					m.put(1, 900)
					for range 10 {
						m.put(2, 50+i)
					}
				}
				from, order := make([]record.Offset, 3), []int{2, 0, 1}
				for polls := 0; from[0] < batches || from[1] < batches; polls++ {
					if polls > 4*batches {
						t.Fatalf("stands at %v after %d polls", from, polls)
					}
					at, _ := m.fetch(limited(l[0], l[1], from, order...))
					a := <-at
					gave := checkLimits(t, l, order, a)
					for i, p := range order {
						if gave[i] > 0 {
							got := offsets(t, a.Partitions[i])
							from[p] = got[len(got)-1] + 1
						}
					}
					a.Release()
					order = rotated(order, gave)
				}
			})
		}
	}
}

// checkLimits fails where more than the first batch of a response breaks a limit. It returns the bytes of each partition.
func checkLimits(t *testing.T, l [2]int, order []int, a broker.Fetched) (gave []int) {
	t.Helper()
	total, first := 0, true
	for i, p := range a.Partitions {
		n, count := 0, len(offsets(t, p))
		for _, b := range p.Batches {
			n += len(b)
		}
		gave = append(gave, n)
		total += n
		if count == 0 || first && count == 1 {
			first = first && count == 0
			continue
		}
		first = false
		if total > l[0] || n > l[1] {
			t.Fatalf("partition %d gives %d bytes, the answer has %d: the limits are %v", order[i], n, total, l)
		}
	}
	if total == 0 {
		t.Fatal("nothing was found")
	}
	return gave
}

// rotated moves those that gave something to the end.
func rotated(order, gave []int) (next []int) {
	for i, p := range order {
		if gave[i] == 0 {
			next = append(next, p)
		}
	}
	for i, p := range order {
		if gave[i] > 0 {
			next = append(next, p)
		}
	}
	return next
}

// Goal: a partition that has to be read from the disk is not starved by one after it that is in memory; and where no job may
// start it says so, while a partition that only found no room is no error. Method: such a pair under a limit for one batch; a
// pool that rejects.
func TestFetchKeepsOrder(t *testing.T) {
	m := start(t, 3, func(m *member) { m.tail = 2500 })
	for range 5 { // the first of them are on the disk only
		m.put(0, 900)
		m.put(1, 900)
		m.put(2, 900)
	}
	from := []record.Offset{0, 4, 4}
	at, _ := m.fetch(limited(1000, 1<<20, from, 0, 1))
	a := <-at
	if disk, memory := offsets(t, a.Partitions[0]), offsets(t, a.Partitions[1]); !equal(disk, 0) || !equal(memory) {
		t.Errorf("%v of the disk, %v of the memory", disk, memory)
	}
	m.submit = func(func()) error { return fmt.Errorf("full") }
	at, _ = m.fetch(limited(1000, 1<<20, from, 0, 1, 2))
	a = <-at
	wantCode(t, "no job", a.Partitions[0].Err, fault.ThrottlingQuotaExceeded)
	if first, second := offsets(t, a.Partitions[1]), offsets(t, a.Partitions[2]); !equal(first, 4) || !equal(second) {
		t.Errorf("%v of the first in memory, %v of the second", first, second)
	}
}
