package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

const batchStream = "batches"

// atomicLoad is producers that each commit one atomic batch after the other, to the same stream. They take the servers in turn.
type atomicLoad struct{ producers, messages, valueBytes int }

func (l atomicLoad) trial(name string) trial {
	return trial{
		name: "three/atomic/" + name, alone: true, other: l.run,
		own: []peer{{name: millThreeNATS, durability: fsync}, {name: jsThree, durability: fsync}},
		bars: []bar{
			{figure: "batches_per_s", of: millThreeNATS, to: jsThree, least: 5}, {figure: "p50_ms", of: millThreeNATS, to: jsThree},
		},
	}
}

func (l atomicLoad) run(c settings, s peer) (figures map[string]float64, err error) {
	start := c.role("jetstream3")
	if s.name == millThreeNATS {
		start = c.role("three", "nats")
	}
	err = c.with(start, func(p *harness.Process) error {
		ctx, cancel := context.WithTimeout(context.Background(), c.warmUp+c.seconds+2*time.Minute)
		defer cancel()
		figures, err = l.drive(ctx, c, strings.Split(p.Kafka, ","))
		return err
	})
	return figures, err
}

func (l atomicLoad) drive(ctx context.Context, c settings, addresses []string) (map[string]float64, error) {
	clients := make([]jetstream.JetStream, l.producers)
	for i := range clients {
		conn, err := nats.Connect(addresses[i%len(addresses)], nats.NoReconnect())
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		if clients[i], err = jetstream.New(conn); err != nil {
			return nil, err
		}
		config := jetstream.StreamConfig{Name: batchStream, Replicas: 3, AllowAtomicPublish: true}
		if _, err := clients[i].CreateStream(ctx, config); err != nil { // at each server, so that each knows it
			return nil, err
		}
	}
	from := time.Now().Add(c.warmUp)
	sent, took, errs := make([]uint32, l.producers), make([][]time.Duration, l.producers), make([]error, l.producers)
	var running sync.WaitGroup
	for i, js := range clients {
		running.Go(func() {
			for began := time.Now(); errs[i] == nil && (began.Before(from.Add(c.seconds)) || took[i] == nil); began = time.Now() {
				errs[i] = l.commit(ctx, js, uint32(i), sent[i])
				if sent[i]++; !began.Before(from) {
					took[i] = append(took[i], time.Since(began))
				}
			}
		})
	}
	running.Wait()
	elapsed := time.Since(from)
	var all []time.Duration
	for _, own := range took {
		all = append(all, own...)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	figures := map[string]float64{"batches_per_s": float64(len(all)) / elapsed.Seconds()}
	measure.Latencies(figures, all)
	return figures, l.readBack(ctx, clients[0], sent)
}

// value begins with the producer, its batch, and the place in that.
func (l atomicLoad) value(producer, batch uint32, place int) []byte {
	value := make([]byte, 0, l.valueBytes)
	for _, n := range []uint32{producer, batch, uint32(place)} {
		value = binary.BigEndian.AppendUint32(value, n)
	}
	return value[:l.valueBytes]
}

func (l atomicLoad) commit(ctx context.Context, js jetstream.JetStream, producer, batch uint32) (err error) {
	id := fmt.Sprintf("%d-%d", producer, batch)
	for place := 1; place <= l.messages && err == nil; place++ {
		m := &nats.Msg{
			Subject: batchStream, Data: l.value(producer, batch, place),
			Header: nats.Header{"Nats-Batch-Id": {id}, "Nats-Batch-Sequence": {strconv.Itoa(place)}},
		}
		if place < l.messages {
			err = js.Conn().PublishMsg(m)
		} else {
			m.Header.Set("Nats-Batch-Commit", "1")
			_, err = js.PublishMsg(ctx, m)
		}
	}
	return err
}

// readBack checks that the stream has exactly the batches that were sent, each in one piece and in its producer's order.
func (l atomicLoad) readBack(ctx context.Context, js jetstream.JetStream, sent []uint32) error {
	consumer, err := js.OrderedConsumer(ctx, batchStream, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	messages, err := consumer.Messages()
	if err != nil {
		return err
	}
	defer messages.Stop()
	total, read, producer := 0, make([]uint32, len(sent)), uint32(0)
	for _, batches := range sent {
		total += int(batches) * l.messages
	}
	for n := range total {
		m, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return fmt.Errorf("read message %d of %d: %w", n+1, total, err)
		}
		place := n%l.messages + 1
		if place == 1 && len(m.Data()) == l.valueBytes {
			producer = binary.BigEndian.Uint32(m.Data()) % uint32(len(sent))
			read[producer]++
		}
		if read[producer] > sent[producer] || string(m.Data()) != string(l.value(producer, read[producer]-1, place)) {
			return fmt.Errorf("message %d is not number %d of the next batch of producer %d", n+1, place, producer)
		}
	}
	return nil
}
