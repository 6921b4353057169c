package load

import (
	"context"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
)

// ClientDoor is a door by Millstream's own client, whatever wire that speaks. GRPC and Kafka make one.
type ClientDoor struct {
	dial    func(context.Context, ...client.Option) (*client.Client, error)
	writing []client.Option
}

// GRPC is the gRPC door of a member. connect goes for every connection, writing for the writers.
func GRPC(address string, connect []remote.Option, writing ...client.Option) ClientDoor {
	return ClientDoor{writing: writing, dial: func(ctx context.Context, opts ...client.Option) (*client.Client, error) {
		return remote.Dial(ctx, address, append([]remote.Option{remote.With(opts...)}, connect...)...)
	}}
}

// Create makes topics.
func (d ClientDoor) Create(ctx context.Context, partitions int, topics ...string) error {
	c, err := d.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, name := range topics {
		if _, err := c.CreateTopic(ctx, client.NewTopic{Name: name, Partitions: partitions}); err != nil {
			return err
		}
	}
	return nil
}

// Delete removes topics.
func (d ClientDoor) Delete(ctx context.Context, topics ...string) error {
	c, err := d.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, name := range topics {
		if err := c.DeleteTopic(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// Length is how many offsets a topic holds. Error: also fault.UnknownTopicOrPartition.
func (d ClientDoor) Length(ctx context.Context, topic string) (records int64, err error) {
	c, err := d.dial(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	k := c.Consumer()
	defer k.Close()
	if err := k.Assign(ctx, topic, client.FromEarliest()); err != nil {
		return 0, err
	}
	ends, err := k.Ends(ctx)
	for _, p := range ends {
		records += int64(p.Offset)
	}
	for _, p := range k.Positions() {
		records -= int64(p.Offset)
	}
	return records, err
}

// Writer connects a producer, on a connection of its own.
func (d ClientDoor) Writer(ctx context.Context, topic string) (Writer, error) {
	c, err := d.dial(ctx, d.writing...)
	return clientWriter{c, topic}, err
}

type clientWriter struct {
	c     *client.Client
	topic string
}

func (w clientWriter) Send(ctx context.Context, value []byte, done func(error)) {
	w.c.ProduceAsync(ctx, client.Record{Topic: w.topic, Value: value}, func(d client.Delivery) { done(d.Err) })
}

func (w clientWriter) Put(ctx context.Context, value []byte) error {
	_, err := w.c.Produce(ctx, client.Record{Topic: w.topic, Value: value})
	return err
}

func (w clientWriter) Close() { _ = w.c.Close() }

// Reader connects a consumer that begins with the oldest records.
func (d ClientDoor) Reader(ctx context.Context, topics ...string) (Reader, error) {
	return d.reader(ctx, client.FromEarliest(), topics)
}

// ReaderFromEnd connects a consumer that begins at the ends as they are now.
func (d ClientDoor) ReaderFromEnd(ctx context.Context, topics ...string) (Reader, error) {
	return d.reader(ctx, client.FromLatest(), topics)
}

func (d ClientDoor) reader(ctx context.Context, from client.Start, topics []string) (Reader, error) {
	c, err := d.dial(ctx)
	if err != nil {
		return nil, err
	}
	r := clientReader{c, c.Consumer(client.OnOutOfRange(client.FromEarliest()))} // retention may overtake it
	for _, name := range topics {
		if err := r.k.Assign(ctx, name, from); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

type clientReader struct {
	c *client.Client
	k *client.Consumer
}

func (r clientReader) Read(ctx context.Context, each func([]byte) error) error {
	records, err := r.k.Poll(ctx)
	for _, rec := range records {
		if err := each(rec.Value); err != nil {
			return err
		}
	}
	return err
}

func (r clientReader) Close() {
	r.k.Close()
	_ = r.c.Close()
}
