package http

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	nethttp "net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// batchBytes bounds a request with several records.
	batchBytes   = 1 << 20
	firstBackoff = 100 * time.Millisecond
)

var contentTypes = map[string]string{"json": "application/json", "lines": "application/x-ndjson", "text": "text/plain; charset=utf-8"}

// notOfData lists the 4xx statuses that concern authentication, settings or the server, so that every record would get them.
var notOfData = []int{401, 402, 403, 404, 405, 406, 407, 408, 415, 421, 423, 425, 426, 429}

// Sink returns the plugin http-sink, which sends records to a URL.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "http-sink", Doc: "Sends records to a URL, one or several in a request, in order by key.",
		Keys: append([]connect.Key{
			{Name: "url", Required: true,
				Doc: "the URL; path and query may have ${topic}, ${partition}, ${offset}, ${digest}, ${key} and ${value.FIELD}"},
			{Name: "method", Default: "post", Choices: []string{"post", "put", "patch"}, Doc: "the method of the requests"},
			{Name: "format", Default: "json", Choices: []string{"json", "lines", "text"},
				Doc: "a body is JSON, an array if batch.size is above 1; JSON lines; or the values as they are"},
			{Name: "batch.size", Type: connect.Int, Default: "1", Min: 1, Max: 100_000, Doc: "the maximum number of records in a request"},
			{Name: "max.in.flight.requests", Type: connect.Int, Default: "4", Min: 1, Max: 64, Doc: "concurrent requests of each task"},
			{Name: "behavior.on.null.values", Default: "ignore", Choices: []string{"ignore", "delete", "fail"},
				Doc: "a tombstone is skipped, sent as DELETE, or rejected"},
			{Name: "max.retries", Type: connect.Int, Default: "5", Max: 20,
				Doc: "how often a request is retried after 408, 429 or 5xx before the task restarts"},
			{Name: "conflict.wait.ms", Type: connect.Duration, Default: "300000", Max: 24 * 3_600_000,
				Doc: "how long the server may still process an earlier attempt of a request, and so respond to a retry with 409"},
			messages.DigestKey("the Idempotency-Key"),
		}, web.Keys()...),
		Validate: validateSink, Warn: warnSink, Check: checkSink,
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func validateSink(c connect.Config) []connect.Problem {
	t, problems := parseTemplate(c["url"])
	if c["behavior.on.null.values"] == "delete" && problems == nil && !t.Has("key") {
		problems = append(problems, connect.Problem{
			Key: "behavior.on.null.values", Message: "delete needs ${key} in url: without it a tombstone would delete what all records go to",
		})
	}
	return append(problems, web.Validate(c)...)
}

func warnSink(given connect.Config) []connect.Problem {
	url := given["url"]
	if messages.WantsDigest(given) && strings.Contains(url, "${offset}") && !strings.Contains(url, "${digest}") {
		return connect.Problemf("url", "has ${offset}, and include.digest does not change it: add ${digest}")
	}
	return messages.WarnWithoutDigest(given, "the Idempotency-Key or by offset")
}

// checkSink only connects: any request might change something.
func checkSink(ctx context.Context, t connect.Task) []connect.Problem {
	to, problems := parseTemplate(t.Config["url"])
	if problems != nil {
		return problems
	}
	ctx, cancel := context.WithTimeout(ctx, t.Config.Duration("timeout"))
	defer cancel()
	port := cmp.Or(to.origin.Port(), map[string]string{"http": "80", "https": "443"}[to.origin.Scheme])
	conn, err := t.Dial(ctx, "tcp", net.JoinHostPort(to.origin.Hostname(), port))
	if err != nil {
		return connect.Problemf("url", "cannot connect to %s: %v", web.Origin(to.origin), err)
	}
	_ = conn.Close() // nothing was sent
	return nil
}

type sink struct {
	history.Branches
	task   connect.Task
	client *web.Client
	to     template
	opened time.Time
	// topicIDs caches IDs for this task attempt. A topic may be recreated while records of the old one are still being sent.
	topicIDs map[string]string
}

// item is a record as it is sent.
type item struct {
	index       int // in the batch of Write
	method, url string
	body        []byte
	place       connect.Place
	topicID     string
	digest      string
}

// lane holds records that are sent in sequential requests, and those of them that were rejected.
type lane struct {
	items   []item
	refused connect.Refused
}

// Open implements connect.Sink.
func (s *sink) Open(_ context.Context, parts []connect.Partition) error {
	s.opened, s.topicIDs = s.task.Now(), map[string]string{}
	for _, p := range parts {
		s.topicID(p.Topic)
	}
	var problems []connect.Problem
	if s.to, problems = parseTemplate(s.task.Config["url"]); problems == nil {
		s.client, problems = web.New(s.task)
	}
	if problems != nil {
		return connect.Fatal(problems[0])
	}
	return nil
}

func (s *sink) topicID(topic string) string {
	if _, known := s.topicIDs[topic]; !known && s.task.Topic != nil {
		info, _ := s.task.Topic(topic)
		s.topicIDs[topic] = info.ID
	}
	return s.topicIDs[topic]
}

// Write implements connect.Sink.
func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	lanes, refused := s.spread(records)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var sending sync.WaitGroup
	for i := range lanes {
		sending.Go(func() {
			if err := s.drain(ctx, &lanes[i]); err != nil {
				fail(err)
			}
		})
	}
	sending.Wait()
	for _, l := range lanes {
		refused = append(refused, l.refused...)
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return messages.Refusals(refused)
}

// spread puts all records of a key into one lane. Records without a key have no order, and fill one request after another.
func (s *sink) spread(records []connect.Record) (lanes []lane, refused connect.Refused) {
	c := s.task.Config
	lanes = make([]lane, c.Int("max.in.flight.requests"))
	size, keyless := c.Int("batch.size"), 0
	for i := range records {
		r := &records[i]
		if r.Value.Tree == nil && c["behavior.on.null.values"] == "ignore" {
			continue
		}
		it, err := s.item(r)
		it.index = i
		if err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
			continue
		}
		n := keyless / size % len(lanes)
		if r.Key.Tree == nil {
			keyless++
		} else {
			n = int(crc32.ChecksumIEEE(data.AppendText(nil, r.Key)) % uint32(len(lanes)))
		}
		lanes[n].items = append(lanes[n].items, it)
	}
	return lanes, refused
}

func (s *sink) item(r *connect.Record) (it item, err error) {
	c := s.task.Config
	it.method, it.place, it.topicID = strings.ToUpper(c["method"]), r.Place, s.topicID(r.Place.Topic)+s.Suffix(r.Place)
	if it.digest = r.Digest; messages.IncludedDigest(c, r) != "" {
		it.topicID += "~" + r.Digest
	}
	switch {
	case r.Value.Tree == nil && c["behavior.on.null.values"] == "fail":
		return it, errors.New("it is a tombstone, and behavior.on.null.values is fail")
	case r.Value.Tree == nil:
		it.method = nethttp.MethodDelete
	case c["format"] != "text":
		it.body = data.AppendJSON(nil, r.Value)
	default:
		it.body = data.AppendText(nil, r.Value)
		if c.Int("batch.size") > 1 && bytes.IndexByte(it.body, '\n') >= 0 {
			return it, errors.New("it has a line end, and would be two records of a batch: try format lines")
		}
	}
	it.url, err = s.to.fill(r, s.Suffix(r.Place))
	return it, err
}

func (s *sink) drain(ctx context.Context, l *lane) error {
	most := s.task.Config.Int("batch.size")
	for rest := l.items; len(rest) > 0; {
		first, n := rest[0], 1
		for size := len(first.body); n < min(most, len(rest)) && rest[n].url == first.url && rest[n].method == first.method; n++ {
			if size += len(rest[n].body); size > batchBytes || first.method == nethttp.MethodDelete {
				break
			}
		}
		if err := s.deliver(ctx, l, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// deliver bisects a rejected request until the records at fault are isolated.
func (s *sink) deliver(ctx context.Context, l *lane, items []item) error {
	a, err := s.send(ctx, items)
	gone := a.Status == nethttp.StatusNotFound || a.Status == nethttp.StatusGone
	switch {
	case err != nil || a.OK() || gone && items[0].method == nethttp.MethodDelete:
		return err
	case a.Status/100 != 4 || slices.Contains(notOfData, a.Status):
		return statusError(a)
	case len(items) == 1:
		if err = statusError(a); a.Status == nethttp.StatusUnprocessableEntity {
			err = fmt.Errorf("%w: if it knows the Idempotency-Key from another record, as after a start from an older snapshot, "+
				"set include.digest, and set the offset back to this record", err)
		}
		l.refused = append(l.refused, connect.Refusal{Index: items[0].index, Err: err})
		return nil
	}
	if err := s.deliver(ctx, l, items[:len(items)/2]); err != nil {
		return err
	}
	return s.deliver(ctx, l, items[len(items)/2:])
}

// The backoff after 409 Conflict, and after a status that means the server is busy.
var (
	conflictBackoff = backoff.Policy{Min: firstBackoff, Max: 64 * firstBackoff, Jitter: 0.2}
	busyBackoff     = backoff.Policy{Min: firstBackoff, Max: maxRetryAfter, Jitter: 0.2}
)

// send retries a request itself, unlike other sinks. A new task attempt would send the whole batch again, and would never finish
// it against a rate limit.
func (s *sink) send(ctx context.Context, items []item) (web.Response, error) {
	c := s.task.Config
	header := nethttp.Header{"Idempotency-Key": {idempotencyKey(items)}, messages.DigestHeader: {digestOf(items)}}
	var body []byte
	if items[0].method != nethttp.MethodDelete {
		body = joined(items, c["format"], c.Int("batch.size") > 1)
		header.Set("Content-Type", contentTypes[c["format"]])
	}
	earlier := s.opened // the latest time at which the server may have got this request before
	for tries, conflicts := 0, 0; ; {
		a, err := s.client.Do(ctx, items[0].method, items[0].url, header, body)
		if a.Status == nethttp.StatusConflict && s.task.Now().Sub(earlier) < c.Duration("conflict.wait.ms") {
			if conflicts == 0 {
				s.task.Logger.Warn("the server responds with 409 to a possible duplicate, which is retried", "topic", items[0].place.Topic)
			}
			if err := backoff.Sleep(ctx, max(retryAfter(a, s.task.Now()), conflictBackoff.Delay(conflicts))); err != nil {
				return a, err
			}
			conflicts++
			continue
		}
		busy := a.Status == nethttp.StatusRequestTimeout || a.Status == nethttp.StatusTooManyRequests || a.Status/100 == 5
		if !busy {
			return a, err
		}
		delay, last := retryAfter(a, s.task.Now()), tries == c.Int("max.retries")
		if !last {
			delay = max(delay, busyBackoff.Delay(tries))
		}
		if err := backoff.Sleep(ctx, delay); err != nil || last {
			return a, err
		}
		tries, earlier = tries+1, s.task.Now()
	}
}

func joined(items []item, format string, batch bool) []byte {
	parts := make([][]byte, len(items))
	for i := range items {
		parts[i] = items[i].body
	}
	switch {
	case format == "json" && batch:
		return slices.Concat([]byte("["), bytes.Join(parts, []byte(",")), []byte("]"))
	case format == "lines" || batch:
		return append(bytes.Join(parts, []byte("\n")), '\n')
	}
	return parts[0]
}

// idempotencyKey returns topic/partition/offset@ID, with the topic's ID and the record's suffix. For several records it is the key
// of the first, with a digest of all.
func idempotencyKey(items []item) string {
	place := func(it item) string {
		return strings.TrimSuffix(fmt.Sprintf("%s/%d/%d@%s", it.place.Topic, it.place.Number, it.place.Offset, it.topicID), "@")
	}
	if len(items) == 1 {
		return place(items[0])
	}
	var all []byte
	for _, it := range items {
		all = append(append(all, place(it)...), ' ')
	}
	sum := sha256.Sum256(all)
	return fmt.Sprintf("%s+%x", place(items[0]), sum[:12])
}

// digestOf returns the digest of one record, or a digest of those of several.
func digestOf(items []item) string {
	if len(items) == 1 {
		return items[0].digest
	}
	var all []byte
	for _, it := range items {
		all = append(all, it.digest...)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(all))
}

// Close implements connect.Sink.
func (s *sink) Close() error {
	s.client.Close()
	return nil
}
