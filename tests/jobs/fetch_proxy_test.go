//go:build integration

package jobs

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchProxy is a proxy for one broker, and changes its fetch responses in the ways that the protocol allows.
type fetchProxy struct {
	listener net.Listener
	broker   string

	mu     sync.Mutex
	random *rand.Rand
	begun  map[fetchedPartition]bool // the first response with records is always emptied

	empty, short, late atomic.Int64
}

type fetchedPartition struct {
	topic string
	id    [16]byte
	index int32
}

func startFetchProxy(t *testing.T, broker string) *fetchProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	p := &fetchProxy{listener: l, broker: broker, random: rand.New(rand.NewPCG(uint64(*scenarioSeed), 4)), begun: map[fetchedPartition]bool{}}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go p.serve(client)
		}
	}()
	return p
}

// serve passes one request and its response at a time. It ends with either connection.
func (p *fetchProxy) serve(client net.Conn) {
	defer func() { _ = client.Close() }()
	broker, err := net.Dial("tcp", p.broker)
	if err != nil {
		return
	}
	defer func() { _ = broker.Close() }()
	for {
		request, err := readFrame(client)
		if err != nil || writeFrame(broker, request) != nil {
			return
		}
		response, err := readFrame(broker)
		if err != nil || writeFrame(client, p.rewrite(request, response)) != nil {
			return
		}
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func writeFrame(w io.Writer, frame []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}

func (p *fetchProxy) rewrite(request, frame []byte) []byte {
	key := kmsg.Key(binary.BigEndian.Uint16(request))
	if key != kmsg.Fetch && key != kmsg.Metadata && key != kmsg.FindCoordinator {
		return frame
	}
	response, body := key.Response(), kbin.Reader{Src: frame[4:]}
	if response.SetVersion(int16(binary.BigEndian.Uint16(request[2:]))); response.IsFlexible() {
		kmsg.SkipTags(&body)
	}
	header := frame[:len(frame)-len(body.Src)]
	if err := response.ReadFrom(body.Src); err != nil {
		panic(err)
	}
	port := int32(p.listener.Addr().(*net.TCPAddr).Port)
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			r.Brokers[i].Port = port
		}
	case *kmsg.FindCoordinatorResponse:
		r.Port = port
		for i := range r.Coordinators {
			r.Coordinators[i].Port = port
		}
	case *kmsg.FetchResponse:
		<-time.After(p.change(r))
	}
	return response.AppendTo(append([]byte(nil), header...))
}

// change leaves the high watermarks as they are. It returns how late the response is to be.
func (p *fetchProxy) change(r *kmsg.FetchResponse) (delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, topic := range r.Topics {
		for i := range topic.Partitions {
			part := &topic.Partitions[i]
			at, batches := fetchedPartition{topic.Topic, topic.TopicID, part.Partition}, part.RecordBatches
			if len(batches) == 0 {
				continue
			}
			switch way := p.random.IntN(8); {
			case way < 2 || !p.begun[at]:
				part.RecordBatches, part.AbortedTransactions, p.begun[at] = []byte{}, nil, true
				p.empty.Add(1)
			case way < 5: // the first batch is whole, and the response may end anywhere after it
				first := 12 + int(binary.BigEndian.Uint32(batches[8:]))
				part.RecordBatches = batches[:first+p.random.IntN(len(batches)-first+1)]
				p.short.Add(1)
			case way == 5:
				delay = time.Duration(p.random.IntN(200)) * time.Millisecond
				p.late.Add(1)
			}
		}
	}
	return delay
}
