//go:build integration && linux

package overload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// A batch of batchRecords values of recordBytes is just within the 10 MiB of the topic sink, and one for each of its
	// partitions just within the 100 MiB of a Kafka request.
	batchRecords = 10
	recordBytes  = 1_040_000
	// inflatedBytes is what a small compressed batch holds: just within what a node opens for a reader.
	inflatedBytes = 31 * mib
)

var kafkaProtocol = protocol{
	name: "kafka",
	greet: func(v *visitor) error {
		response := &kmsg.MetadataResponse{Version: 8}
		if err := v.askKafka(metadataRequest(orders.name), response); err != nil {
			return err
		}
		return kafkaError(response.Topics[0].ErrorCode)
	},
	read: func(v *visitor) error {
		conn, err := v.dial(v.node.Kafka())
		if err != nil {
			return err
		}
		// Several fetches with the clients' default sizes, so that they outgrow the socket however little the node puts into each.
		if _, err := conn.Write(bytes.Repeat(fetchRequest(50*mib, mib), 16)); err != nil {
			return err
		}
		return readUntilClosed(conn)
	},
	largest:      func(v *visitor) error { return v.produceKafka(largestProduce()) },
	largestBytes: int64(sink.partitions) * batchRecords * recordBytes,
	expensive: map[string]request{
		"unbounded-fetch":    fetchUnbounded,
		"compressed-batches": func(v *visitor) error { return v.produceKafka(compressedProduce()) },
		"many-topics":        func(v *visitor) error { return v.askKafka(manyTopics(), &kmsg.MetadataResponse{Version: 8}) },
	},
}

var (
	largestProduce = sync.OnceValue(func() []byte {
		return produceRequest(record.CodecNone, filler[:recordBytes], batchRecords)
	})
	compressedProduce = sync.OnceValue(func() []byte {
		return produceRequest(record.CodecZstd, make([]byte, mib), inflatedBytes/mib)
	})
	manyTopics = sync.OnceValue(func() []byte {
		names := make([]string, 100_000)
		for i := range names {
			names[i] = fmt.Sprint("unknown", i)
		}
		return metadataRequest(names...)
	})
)

func frame(r kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("visitor")).AppendRequest(nil, r, 1)
}

func metadataRequest(topics ...string) []byte {
	r := &kmsg.MetadataRequest{Version: 8}
	for _, name := range topics {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return frame(r)
}

// fetchRequest reads the backlog from its start. In a cluster, only the partitions that the node leads have records.
func fetchRequest(maxBytes, partitionBytes int32) []byte {
	r, t := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: backlog.name}
	for i := range backlog.partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = int32(i), partitionBytes
		t.Partitions = append(t.Partitions, p)
	}
	r.Version, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.Topics = 11, 500, 1, maxBytes, []kmsg.FetchRequestTopic{t}
	return frame(r)
}

// produceRequest has a batch of count values for each partition of the sink.
func produceRequest(codec record.Codec, value []byte, count int) []byte {
	var builder record.Builder
	for range count {
		if err := builder.Append(&record.Record{Value: value, TimestampMs: time.Now().UnixMilli()}); err != nil {
			panic(err)
		}
	}
	batch, err := builder.Build(0, codec)
	if err != nil {
		panic(err)
	}
	t := kmsg.ProduceRequestTopic{Topic: sink.name}
	for i := range sink.partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: batch})
	}
	timeout := int32(patience.Milliseconds())
	return frame(&kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: timeout, Topics: []kmsg.ProduceRequestTopic{t}})
}

// askKafka sends one request on a new connection. The response's version must be one without tagged fields.
func (v *visitor) askKafka(request []byte, response kmsg.Response) error {
	conn, err := v.dial(v.node.Kafka())
	if err != nil {
		return err
	}
	if _, err := conn.Write(request); err != nil {
		return err
	}
	var header struct{ Size, CorrelationID uint32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body := make([]byte, header.Size-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return err
	}
	return response.ReadFrom(body)
}

// produceKafka counts as served if one partition has taken its batch: in a cluster the node does not lead all.
func (v *visitor) produceKafka(request []byte) error {
	response := &kmsg.ProduceResponse{Version: 8}
	if err := v.askKafka(request, response); err != nil {
		return err
	}
	var err error = kerr.NotLeaderForPartition
	if amongOtherFloods := v.source != floodSource; amongOtherFloods { // they can take so much CPU that the node loses its leaderships
		err = fmt.Errorf("%w: %w", errRefused, err)
	}
	for _, p := range response.Topics[0].Partitions {
		if p.ErrorCode == 0 {
			return nil
		} else if p.ErrorCode != kerr.NotLeaderForPartition.Code {
			err = kafkaError(p.ErrorCode)
		}
	}
	return err
}

func kafkaError(code int16) error {
	switch err := kerr.ErrorForCode(code); err {
	case kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.RequestTimedOut, kerr.ThrottlingQuotaExceeded:
		return fmt.Errorf("%w: %w", errRefused, err)
	default:
		return err
	}
}

func readUntilClosed(conn net.Conn) error {
	if _, err := io.Copy(io.Discard, conn); err != nil {
		return err
	}
	return io.EOF
}

// fetchUnbounded fetches until it gets records, as a consumer does. A fetch that finds no memory in time has none, and no error.
func fetchUnbounded(v *visitor) error {
	for {
		response := &kmsg.FetchResponse{Version: 11}
		if err := v.askKafka(fetchRequest(math.MaxInt32, math.MaxInt32), response); err != nil {
			return err
		}
		readable := false
		for _, p := range response.Topics[0].Partitions {
			if len(p.RecordBatches) > 0 {
				return nil
			}
			readable = readable || p.ErrorCode == 0
		}
		if !readable {
			return fmt.Errorf("a fetch has only errors: %+v", response)
		}
	}
}
