package franz

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// Door is a load.Door to a server that speaks Kafka's protocol.
type Door struct {
	Brokers []string
	// Configs are those of the topics that Create makes.
	Configs map[string]string
	// Connect is added to every client's options.
	Connect []kgo.Opt
}

func (k Door) client(opts ...kgo.Opt) (*kgo.Client, error) {
	base := append([]kgo.Opt{kgo.SeedBrokers(k.Brokers...)}, k.Connect...)
	return kgo.NewClient(append(base, opts...)...)
}

// Create makes topics, with as many replicas as the cluster gives by itself.
func (k Door) Create(ctx context.Context, partitions int, topics ...string) error {
	c, err := k.client()
	if err != nil {
		return err
	}
	defer c.Close()
	configs := map[string]*string{}
	for key, value := range k.Configs {
		configs[key] = &value
	}
	made, err := kadm.NewClient(c).CreateTopics(ctx, int32(partitions), -1, configs, topics...)
	if err != nil {
		return err
	}
	return made.Error()
}

// Delete removes topics.
func (k Door) Delete(ctx context.Context, topics ...string) error {
	c, err := k.client()
	if err != nil {
		return err
	}
	defer c.Close()
	gone, err := kadm.NewClient(c).DeleteTopics(ctx, topics...)
	if err != nil {
		return err
	}
	return gone.Error()
}

// Length is how many offsets a topic holds. Error: also kerr.UnknownTopicOrPartition.
func (k Door) Length(ctx context.Context, topic string) (records int64, err error) {
	c, err := k.client()
	if err != nil {
		return 0, err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	starts, err1 := admin.ListStartOffsets(ctx, topic)
	ends, err2 := admin.ListEndOffsets(ctx, topic)
	for _, err := range []error{err1, err2, starts.Error(), ends.Error()} {
		if err != nil {
			return 0, err
		}
	}
	ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
	starts.Each(func(o kadm.ListedOffset) { records -= o.Offset })
	return records, nil
}

// Writer connects a producer. It compresses nothing and waits for no fuller batch.
func (k Door) Writer(ctx context.Context, topic string) (load.Writer, error) {
	c, err := k.client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	if err := c.Ping(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return writer{c}, nil
}

type writer struct{ c *kgo.Client }

func (w writer) Send(ctx context.Context, value []byte, done func(error)) {
	w.c.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { done(err) })
}

func (w writer) Put(ctx context.Context, value []byte) error {
	return w.c.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr()
}

func (w writer) Close() { w.c.Close() }

// Reader connects a consumer that begins with the oldest records.
func (k Door) Reader(_ context.Context, topics ...string) (load.Reader, error) {
	c, err := k.client(kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	return reader{c}, err
}

type reader struct{ c *kgo.Client }

func (r reader) Read(ctx context.Context, each func([]byte) error) error {
	f := r.c.PollFetches(ctx)
	if err := f.Err(); err != nil {
		return err
	}
	for it := f.RecordIter(); !it.Done(); {
		if err := each(it.Next().Value); err != nil {
			return err
		}
	}
	return nil
}

func (r reader) Close() { r.c.Close() }
