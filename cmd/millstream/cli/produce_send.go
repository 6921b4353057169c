package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// sending is one run of produce: the settings that all records share, and the delivery results.
type sending struct {
	topic         string
	key           []byte
	headers       []record.Header
	times         []record.Header  // delay and TTL headers; they replace those of the input
	partition     record.Partition // negative: chosen by the partitioner
	keepPartition bool             // use the partition that each record names
	form          string           // of the input
	reader        *reader          // of a line
	emptyAsNull   bool
	rate          float64
	timeout       time.Duration // of each record

	mu     sync.Mutex
	sent   int64
	failed int64
	first  error
}

func newSending(c *urfave.Context, topic string) (*sending, error) {
	p := &sending{
		topic: topic, partition: -1, keepPartition: c.Bool("keep-partition"),
		emptyAsNull: c.Bool("empty-as-null") || c.Bool("null"),
		rate:        c.Float64("rate"), timeout: c.Duration("timeout"),
	}
	var err error
	if p.form, err = inputForm(c); err != nil {
		return nil, err
	}
	format := "%v"
	if p.form == inputLines {
		format = c.String("format")
	}
	if p.reader, err = parseReader(format); err != nil {
		return nil, err
	}
	if c.IsSet("key") {
		if p.reader.key {
			return nil, usage("--key and %%k in --format exclude each other").hint("one of them")
		}
		p.key = append([]byte{}, c.String("key")...)
	}
	for _, h := range c.StringSlice("header") {
		k, v, ok := strings.Cut(h, "=")
		if !ok || k == "" {
			return nil, usage("-H %q is not KEY=VALUE", h).hint("-H origin=file")
		}
		p.headers = append(p.headers, record.Header{Key: k, Value: []byte(v)})
	}
	if p.times, err = timesOf(c); err != nil {
		return nil, err
	}
	if c.IsSet("rate") && p.rate <= 0 {
		return nil, usage("--rate %v is not positive", p.rate).hint("--rate 100")
	}
	if c.IsSet("partition") {
		n := c.Int("partition")
		if n < 0 || n > 1<<30 {
			return nil, usage("--partition %d is out of range", n).hint("a number from 0")
		}
		p.partition = record.Partition(n)
	}
	return p, nil
}

// timesOf returns the headers that --delay and --ttl ask for.
func timesOf(c *urfave.Context) ([]record.Header, error) {
	r, err := client.Record{}.Delayed(c.Duration("delay"))
	if err == nil && c.IsSet("ttl") {
		r, err = r.Expiring(c.Duration("ttl"))
	}
	if err != nil {
		f := refused("--delay or --ttl is invalid", err)
		f.code = exitUsage
		return nil, f
	}
	return r.Headers, nil
}

// sendAll passes every piece of the input to the client. It blocks until the input ends or a record fails, since further records
// would fail too.
func (p *sending) sendAll(ctx context.Context, cl *client.Client, in *input) error {
	begin := time.Now()
	for !p.stopped() {
		piece, more, err := in.next()
		if err != nil || !more {
			return err
		}
		if p.form == inputJSON && len(bytes.TrimSpace(piece)) == 0 {
			continue
		}
		r, err := p.record(piece, in.n)
		if err != nil {
			return err
		}
		if err := p.pace(ctx, begin, in.n); err != nil {
			return err
		}
		p.send(ctx, cl, r)
	}
	return ctx.Err()
}

// told adds to an input error how many records were sent before it.
func (p *sending) told(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var f *failure
	if errors.As(err, &f) && f.code == exitFailure && p.sent > 0 {
		f.what += fmt.Sprintf("; %s before it went to topic %q", count(p.sent, "record"), p.topic)
	}
	return err
}

// send passes a record to the client. A record that was read is sent even after an interrupt.
func (p *sending) send(ctx context.Context, cl *client.Client, r client.Record) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.timeout)
	defer cancel()
	cl.ProduceAsync(ctx, r, p.done)
}

// record makes the record of line n.
func (p *sending) record(line []byte, n int64) (client.Record, error) {
	r := client.Record{Value: line}
	switch p.form {
	case inputJSON:
		var err error
		if r, err = readJSON(line); err != nil {
			return r, fail(exitFailure, fmt.Sprintf("line %d is not a JSON record", n)).because("%v", err).
				hint(`{"key":"k","value":"v"}, as consume prints it; without --input json each line is a value`)
		}
		if p.keepPartition && r.Partition == noPartition {
			return r, fail(exitFailure, fmt.Sprintf("line %d names no partition", n)).hint("leave --keep-partition out")
		}
	case inputLines:
		key, value, ok := p.reader.split(string(line))
		if !ok {
			return r, fail(exitFailure, fmt.Sprintf("line %d does not look like the format", n)).
				hint("look at line %d, or change --format", n)
		}
		r.Value = []byte(value)
		if p.reader.key {
			r.Key = []byte(key)
		}
	}
	if len(r.Value) > config.MaxMaxMessageBytes {
		return r, fail(exitFailure, fmt.Sprintf("line %d has %d bytes", n, len(r.Value))).
			because("no topic takes a record of more than %d bytes", config.MaxMaxMessageBytes).
			hint("keep it in a file, and send its name")
	}
	r.Topic, r.Headers = p.topic, append(r.Headers, p.headers...)
	for _, h := range p.times {
		r.Headers = append(slices.DeleteFunc(r.Headers, func(old record.Header) bool { return old.Key == h.Key }), h)
	}
	if p.key != nil {
		r.Key = p.key
	}
	if p.emptyAsNull && len(r.Value) == 0 {
		r.Value = nil
	}
	switch {
	case p.partition >= 0:
		r = r.At(p.partition)
	case p.keepPartition:
		r = r.At(r.Partition)
	}
	return r, nil
}

// pace waits until the rate allows record n.
func (p *sending) pace(ctx context.Context, begin time.Time, n int64) error {
	if p.rate <= 0 {
		return nil
	}
	due := begin.Add(time.Duration(float64(n-1) / p.rate * float64(time.Second)))
	return backoff.Sleep(ctx, time.Until(due))
}

// done records the result of a delivery. The client calls it on its own goroutine.
func (p *sending) done(d client.Delivery) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d.Err == nil {
		p.sent++
		return
	}
	p.failed++
	if p.first == nil {
		p.first = d.Err
	}
}

func (p *sending) stopped() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed > 0
}

// outcome returns the error if some or all records failed. It may ask the node whether the topic exists.
func (p *sending) outcome(ctx context.Context, cl *client.Client) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed == 0 {
		return nil
	}
	f := refused(fmt.Sprintf("%s not accepted by topic %q", wasWere(p.failed), p.topic), p.first)
	switch code := fault.CodeOf(p.first); {
	case f.code == exitNotFound && p.partition >= 0 && p.exists(ctx, cl):
		f.code = exitFailure
		f = f.hint("`millstream topic describe %s` shows the partitions", p.topic)
	case f.code == exitNotFound:
		f = f.hint("millstream topic create %s", p.topic)
	case code == fault.RecordTooLarge, code == fault.RecordListTooLarge:
		f = f.hint("smaller lines, or up to %d bytes: millstream topic alter %s --config max.message.bytes=%[1]d",
			config.MaxMaxMessageBytes, p.topic)
	case code == fault.InvalidRecord && strings.Contains(p.first.Error(), "it has no key"):
		f = f.because("the topic is compacted, and takes records with a key only")
		f = f.hint("`millstream produce -k KEY` gives the records a key")
	case code == fault.InvalidTimestamp:
		f = f.hint("`millstream topic describe %s` shows message.timestamp.before.max.ms and after.max.ms", p.topic)
	}
	if p.sent > 0 {
		f.code = exitPartial
		f.what += fmt.Sprintf(", %d before it accepted", p.sent)
	}
	return f
}

// exists reports whether the topic exists. Without a response it returns false.
func (p *sending) exists(ctx context.Context, cl *client.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	_, err := cl.Topic(ctx, p.topic)
	return err == nil
}

func wasWere(n int64) string {
	if n == 1 {
		return "1 record was"
	}
	return fmt.Sprintf("%d records were", n)
}
