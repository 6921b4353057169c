package cli

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// replayBytes is roughly how much a replay reads ahead, shared among its partitions. Each gets between minShare and
	// maxShare.
	replayBytes, minShare, maxShare = 32 << 20, 16 << 10, 4 << 20

	// flushBefore is the shortest wait before which a replay flushes, to learn whether its records were accepted.
	flushBefore = 100 * time.Millisecond

	// longGap is the shortest wait that a replay announces.
	longGap = 10 * time.Second
)

func (s *shell) replayCommand() *urfave.Command {
	return &urfave.Command{
		Name: "replay", Usage: "replay a range of a topic into a topic, at its original pace", ArgsUsage: "TOPIC",
		Description: "Committed records of all partitions are sent in timestamp order, with their original gaps.\n" +
			"The replay stops at the end offsets that it found at its start. One user's last hour, ten times as fast:\n" +
			"  millstream replay events --to rehearsal --from @-1h --key alice --speed 10x",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "to", Usage: "the destination `TOPIC`; it may be the source"},
			&urfave.StringFlag{Name: "from", Aliases: []string{"offset", "o"}, Value: "start",
				Usage: "`WHERE` to begin in each partition: start, 42, -10 (the last ten), @-1h, @TIMESTAMP, 5:10 (up to 10)"},
			&urfave.StringFlag{Name: "until", Value: "end", Usage: "stop before `WHAT`: end, 42, -10, @-5m, @TIMESTAMP"},
			&urfave.StringFlag{Name: "speed", Value: "1x", Usage: "`SPEED`: 1x, 10x, 0.5x, or max, which never waits"},
			&urfave.DurationFlag{Name: "max-gap", DefaultText: "no bound", Usage: "wait at most `DURATION` between two records"},
			&urfave.StringFlag{Name: "key", Aliases: []string{"k"}, Usage: "only the records with `KEY`"},
			&urfave.StringFlag{Name: "as-key", Usage: "send the records under `KEY` instead of their own"},
			&urfave.IntSliceFlag{Name: "partition", Usage: "only partition `P`; may be repeated"},
			&urfave.BoolFlag{Name: "keep-partition", Usage: "send each record to its original partition number, not by key"},
			&urfave.BoolFlag{Name: "keep-timestamps", Usage: "records keep their timestamps instead of getting the time of sending"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.replay,
	}
}

// replayRun is one run of replay.
type replayRun struct {
	topic          string
	from, until    seek.Position
	only           []byte // the key to replay; nil: all
	keepTimestamps bool
	pace           pace
	out            *sending

	merge  *merge
	reader *client.Consumer
	meter  *meter
	lastMs int64 // the latest timestamp sent so far
}

func newReplayRun(c *urfave.Context, now time.Time) (*replayRun, error) {
	topic, err := oneArgument(c, "TOPIC")
	if err != nil {
		return nil, err
	}
	if c.String("to") == "" {
		return nil, usage("replay needs the topic that takes the records").hint("millstream replay %s --to TOPIC", topic)
	}
	r := &replayRun{
		topic: topic, keepTimestamps: c.Bool("keep-timestamps"), pace: pace{maxGap: c.Duration("max-gap")},
		out: &sending{topic: c.String("to"), partition: -1, keepPartition: c.Bool("keep-partition"), timeout: c.Duration("timeout")},
	}
	if r.pace.speed, err = parseSpeed(c.String("speed")); err != nil {
		return nil, err
	}
	if c.IsSet("max-gap") && r.pace.maxGap <= 0 {
		return nil, usage("--max-gap %s is not positive", r.pace.maxGap).hint("--max-gap 5s, or --speed max for no waits at all")
	}
	if c.IsSet("key") {
		r.only = append([]byte{}, c.String("key")...)
	}
	if c.IsSet("as-key") {
		r.out.key = append([]byte{}, c.String("as-key")...)
	}
	const forms = "start, end, an offset, -10 (ten before the end), @-1h or @2026-01-31T12:00:00Z"
	if r.from, err = parsePosition(c.String("from"), now); err != nil {
		return nil, usage("--from %q is not an offset or a time", c.String("from")).hint(forms)
	}
	if r.until, err = parsePosition(c.String("until"), now); err != nil || r.until.Kind == seek.Range {
		return nil, usage("--until %q is not an offset or a time", c.String("until")).hint(forms)
	}
	switch {
	case r.from.Kind == seek.Range && c.IsSet("until"):
		return nil, usage("--from %s has an end already", c.String("from")).hint("leave --until out")
	case r.from.Kind == r.until.Kind && (r.from.Kind == seek.Time || r.from.Kind == seek.Offset) && r.until.N < r.from.N:
		return nil, usage("--until %s lies before --from %s", c.String("until"), c.String("from")).hint("the other way round")
	}
	return r, nil
}

func (s *shell) replay(c *urfave.Context) error {
	r, err := newReplayRun(c, time.Now())
	if err != nil {
		return err
	}
	cl, err := s.connect(c.Context, c, client.WithDeliveryTimeout(r.out.timeout), client.WithCloseTimeout(r.out.timeout),
		client.WithMaxRecordBytes(config.MaxMaxMessageBytes))
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := s.openRanges(c, cl, r); err != nil {
		return err
	}
	defer r.reader.Close()
	playErr := s.play(c.Context, cl, r)
	flushErr := cl.Flush(context.WithoutCancel(c.Context)) // bounded by each record's --timeout
	r.meter.end()
	if err := r.out.outcome(c.Context, cl); err != nil {
		return err
	}
	if flushErr != nil {
		return flushErr
	}
	fmt.Fprintf(s.Stdout, "replayed %s from %s to %s\n", count(r.out.sent, "record"), r.topic, r.out.topic)
	if playErr != nil {
		r.printRemaining(s)
	} else if r.out.sent == 0 {
		s.notef("the range has no such record: `millstream consume %s --exit-at-end -f '%%p %%o %%T %%k\\n'` shows what there is", r.topic)
	}
	return playErr
}

// openRanges resolves the offset range of every partition, and creates the consumer for them.
func (s *shell) openRanges(c *urfave.Context, cl *client.Client, r *replayRun) error {
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	topics, err := topicsOf(ctx, cl, access.Read, []string{r.topic})
	if err != nil {
		return err
	}
	offsetRanges, err := r.offsetRanges(ctx, cl, topics, c.IntSlice("partition"))
	if err != nil {
		return err
	}
	share := min(max(replayBytes/max(len(offsetRanges), 1), minShare), maxShare)
	r.merge = newMerge(offsetRanges, len(topics[0].Partitions), share)
	r.reader = cl.Consumer(client.ReadCommitted, client.WithMaxPartitionBytes(share/4))
	total := int64(0)
	for _, t := range r.merge.tracks {
		if t == nil {
			continue
		}
		if err := r.reader.Assign(ctx, r.topic, client.FromOffset(t.read), t.partition); err != nil {
			r.reader.Close()
			return refused(fmt.Sprintf("topic %q cannot be read", r.topic), err)
		}
		total += int64(t.until - t.read)
	}
	if r.only == nil { // with a key filter the total is unknown
		r.meter = s.meter("replaying", total, false)
	}
	return nil
}

// offsetRanges resolves --from and --until to offset ranges in the named partitions, or else in all.
func (r *replayRun) offsetRanges(ctx context.Context, cl *client.Client, topics []client.TopicMetadata, named []int) (
	map[record.Partition]span, error,
) {
	for _, p := range named {
		if p < 0 || p >= len(topics[0].Partitions) {
			return nil, noSuchPartition(r.topic, record.Partition(p))
		}
	}
	begins, err := spansOf(ctx, cl, r.from, client.ReadCommitted, true, topics)
	if err != nil {
		return nil, err
	}
	ends, err := spansOf(ctx, cl, r.until, client.ReadCommitted, true, topics)
	if err != nil {
		return nil, err
	}
	all := map[record.Partition]span{}
	for at, sp := range begins {
		if len(named) == 0 || slices.Contains(named, int(at.Partition)) {
			all[at.Partition] = span{sp.from, min(sp.until, ends[at].from)}
		}
	}
	return all, nil
}

// play sends every record when it is due. It blocks until all are sent, one is rejected, or the context ends.
func (s *shell) play(ctx context.Context, cl *client.Client, r *replayRun) error {
	for ctx.Err() == nil && !r.out.stopped() {
		if r.merge.starved > 0 {
			if err := r.fill(ctx); err != nil {
				return err
			}
			continue
		}
		next := r.merge.head()
		if next == nil {
			return nil
		}
		wait := r.pace.wait(time.Now(), next.TimestampMs)
		if wait >= longGap {
			s.notef("the next record is due in %s; --max-gap or --speed shortens that", wait.Round(time.Second))
		}
		if wait > 0 && !r.rest(ctx, cl, wait) {
			break
		}
		r.out.send(ctx, cl, r.again(next))
		r.lastMs = max(r.lastMs, next.TimestampMs)
		r.merge.pop()
		r.meter.add(1)
	}
	return ctx.Err()
}

// fill fetches once from the partitions whose buffers have room.
func (r *replayRun) fill(ctx context.Context) error {
	for _, t := range r.merge.tracks {
		if t == nil {
			continue
		}
		set := r.reader.Pause
		if r.merge.wants(t) {
			set = r.reader.Resume
		}
		if err := set(r.topic, t.partition); err != nil {
			return err
		}
	}
	records, err := r.reader.Poll(ctx)
	if err != nil {
		return readFailure(ctx, err)
	}
	for i := range records {
		if rec := &records[i]; r.only == nil || rec.Key != nil && bytes.Equal(rec.Key, r.only) {
			r.merge.add(rec)
		}
	}
	for _, p := range r.reader.Positions() {
		r.merge.reached(p.Partition, p.Offset)
	}
	return nil
}

// rest waits for the next record's turn, and reports whether the replay should continue.
func (r *replayRun) rest(ctx context.Context, cl *client.Client, wait time.Duration) bool {
	due := time.Now().Add(wait)
	if wait >= flushBefore { // report a rejected record now, not after a gap of hours
		flush, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if cl.Flush(flush) == nil && r.out.stopped() {
			return false
		}
	}
	return backoff.Sleep(ctx, time.Until(due)) == nil
}

// again returns the record to produce for a record that was read.
func (r *replayRun) again(was *client.Record) client.Record {
	rec := client.Record{Topic: r.out.topic, Key: was.Key, Value: was.Value, Headers: was.Headers}
	if r.out.key != nil {
		rec.Key = r.out.key
	}
	if r.keepTimestamps {
		rec = rec.Timed(was.TimestampMs)
	}
	if r.out.keepPartition {
		rec = rec.At(was.Partition)
	}
	return rec
}

// printRemaining prints the ranges that an unfinished replay has not sent.
func (r *replayRun) printRemaining(s *shell) {
	if r.out.sent > 0 {
		fmt.Fprintf(s.Stdout, "stopped at @%s\n", time.UnixMilli(r.lastMs).UTC().Format(time.RFC3339Nano))
	}
	var rest []string
	for _, t := range r.merge.tracks {
		if t != nil && t.next() < t.until {
			rest = append(rest, fmt.Sprintf("not played: --partition %d --from %d:%d\n", t.partition, t.next(), t.until))
		}
	}
	fmt.Fprint(s.Stdout, strings.Join(rest, ""))
}
