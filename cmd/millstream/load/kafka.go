package load

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Brokers is the way to servers that speak Kafka's protocol: that of 0.11 or later, of 2.4 to make topics.
type Brokers struct {
	Seeds []string
	// Dial makes a connection, with TLS where that is wanted. It bounds its own time.
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
	Login sasl.Mechanism // nil: none
}

// Kafka is the door of those servers. The options are those of the writers.
func Kafka(b Brokers, writing ...client.Option) ClientDoor {
	return ClientDoor{writing: writing, dial: func(ctx context.Context, opts ...client.Option) (*client.Client, error) {
		t := newKafkaTransport(b)
		if _, err := t.describe(ctx, false, nil); err != nil {
			_ = t.Close()
			return nil, err
		}
		return client.New(t, opts...), nil
	}}
}

// Ping connects and logs in. It blocks. Error: that of the last seed, where none answers.
func (b Brokers) Ping(ctx context.Context) error {
	t := newKafkaTransport(b)
	defer t.Close()
	_, err := t.describe(ctx, false, nil)
	return err
}

// kafkaTransport carries the client's batches over Kafka's protocol. Batching, sequences and retries are the client's: here a
// request is sent once. Its refusals are fault.Errors.
type kafkaTransport struct {
	client.Transport // nil: a ClientDoor calls only what is written out in this package
	brokers          Brokers

	life context.Context // ends in Close
	end  context.CancelFunc
	jobs sync.WaitGroup

	mu          sync.Mutex
	connections map[kafkaLane]*kafkaConnection
	leaders     map[string][]string // by topic the address for each partition, "" where it has no leader
	outbox      []kafkaBatch
	posted      chan struct{}
}

// kafkaLane names a connection. A server answers in order, so a fetch that waits must not stand before anything else.
type kafkaLane struct {
	address string
	fetches bool
}

func newKafkaTransport(b Brokers) *kafkaTransport {
	t := &kafkaTransport{
		brokers: b, connections: map[kafkaLane]*kafkaConnection{}, leaders: map[string][]string{}, posted: make(chan struct{}, 1),
	}
	t.life, t.end = context.WithCancel(context.Background())
	t.jobs.Go(t.sendBatches)
	return t
}

// Close ends the connections, and returns when all that was under way has its answer.
func (t *kafkaTransport) Close() error {
	t.mu.Lock()
	t.end()
	t.mu.Unlock()
	t.jobs.Wait()
	return nil
}

// connection returns that of a lane, a new one where it has broken.
func (t *kafkaTransport) connection(ctx context.Context, lane kafkaLane) (*kafkaConnection, error) {
	t.mu.Lock()
	c := t.connections[lane]
	t.mu.Unlock()
	if c != nil && c.life.Err() == nil {
		return c, nil
	}
	conn, err := t.brokers.Dial(ctx, "tcp", lane.address)
	if err != nil {
		return nil, unreachable(lane.address, err)
	}
	c = newKafkaConnection(t.life, lane.address, conn)
	t.mu.Lock()
	if t.life.Err() != nil {
		t.mu.Unlock()
		_ = conn.Close()
		return nil, errClientClosed
	}
	t.jobs.Go(c.readAnswers)
	t.mu.Unlock()
	if err := c.greet(ctx, t.brokers.Login); err != nil {
		c.fail(err)
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if first := t.connections[lane]; first != nil && first.life.Err() == nil { // two have dialled at once
		c.fail(errClientClosed)
		return first, nil
	}
	t.connections[lane] = c
	return c, nil
}

// ask sends a request to one server and waits for the answer.
func (t *kafkaTransport) ask(ctx context.Context, address string, q kmsg.Request) (kmsg.Response, error) {
	c, err := t.connection(ctx, kafkaLane{address: address})
	if err != nil {
		return nil, err
	}
	return c.ask(ctx, q)
}

// askAny asks the first that answers: of the seeds, then of the leaders, which may have outlived them.
func (t *kafkaTransport) askAny(ctx context.Context, q kmsg.Request) (a kmsg.Response, err error) {
	for _, address := range t.candidates() {
		if a, err = t.ask(ctx, address, q); fault.CodeOf(err) != fault.Unreachable {
			break
		}
	}
	return a, err
}

// candidates has those first to which a connection stands, so that one that is away is not waited for each time.
func (t *kafkaTransport) candidates() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var connected, others []string
	seen := map[string]bool{}
	add := func(address string) {
		switch c := t.connections[kafkaLane{address: address}]; {
		case seen[address]:
		case c != nil && c.life.Err() == nil:
			connected = append(connected, address)
		default:
			others = append(others, address)
		}
		seen[address] = true
	}
	for _, seed := range t.brokers.Seeds {
		add(seed)
	}
	for lane := range t.connections {
		add(lane.address)
	}
	return append(connected, others...)
}

// leader returns the address that serves a partition. It blocks where it has to ask.
func (t *kafkaTransport) leader(ctx context.Context, topic string, p record.Partition) (string, error) {
	if address := t.knownLeader(topic, p); address != "" {
		return address, nil
	}
	all, err := t.Metadata(ctx, false, topic)
	if err != nil {
		return "", err
	}
	if len(all) == 1 && all[0].Err != nil {
		return "", all[0].Err
	}
	if address := t.knownLeader(topic, p); address != "" {
		return address, nil
	}
	return "", fault.New(fault.LeaderNotAvailable, "partition %s/%d has no leader", topic, p)
}

func (t *kafkaTransport) knownLeader(topic string, p record.Partition) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if leaders := t.leaders[topic]; int(p) < len(leaders) {
		return leaders[p]
	}
	return ""
}

// doubt has the leaders of a topic looked up again after one of them has failed, and returns the error for the client. That a leader
// does not know the topic says nothing yet: it may learn of a new one later than the server that has named it.
func (t *kafkaTransport) doubt(topic string, err error) error {
	if err == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.leaders, topic)
	if fault.CodeOf(err) == fault.UnknownTopicOrPartition {
		return fault.New(fault.NotLeader, "the leader of a partition of %q does not know it", topic)
	}
	return err
}

// millis is a time as the protocol has it.
func millis(d time.Duration) int32 { return int32(min(max(d, 0), time.Hour).Milliseconds()) }
