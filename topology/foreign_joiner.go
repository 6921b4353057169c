package topology

import (
	"bytes"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/join"
	"github.com/millstream-io/millstream/topology/plan"
)

// whyStale is why a foreign-key join skips a response: the left row is gone, or has another foreign key by now.
const whyStale = plan.WhyStale

// The responses that a right row causes in one step are held in memory, and cannot be split across transactions. So after
// notifyBytes, counting notifyOverhead per response, the remaining subscribers wait for a later step.
const (
	notifyBytes    = 4 << 20
	notifyOverhead = 32
)

// foreignLeft is the left side of a foreign-key join in one task. As a plan.Chain, it processes the responses.
//
// Invariant: a result is always built from the current left row and a response for its current foreign key. Responses for one
// foreign key arrive in order, and every subscription gets one, so the last result is correct.
type foreignLeft[K, L, F, R, O any] struct {
	*foreignJoin[K, L, F, R, O]
	in   *instance
	look lookup[K, L]
	rows *rowsOf[K, O]
	next tableFlow[K, O]

	key                           encoder[K]
	oldForeign, newForeign        encoder[F]
	keyInfo, foreignInfo, rowInfo serde.Info
	sent                          record.Record
	change                        change[K, O]
	asked, heard                  *int64 // count subscriptions and responses
}

func newForeignLeft[K, L, F, R, O any](in *instance, j *foreignJoin[K, L, F, R, O]) *foreignLeft[K, L, F, R, O] {
	return &foreignLeft[K, L, F, R, O]{
		foreignJoin: j, in: in, look: j.l.look(in), rows: openRows(in, j.results, j.store.decl), next: j.out.flow(in),
		key: newEncoder(j.l.key), oldForeign: newEncoder(j.r.key), newForeign: newEncoder(j.r.key),
		keyInfo: serde.Info{Topic: j.responses.Topic, IsKey: true}, rowInfo: serde.Info{Topic: j.responses.Topic},
		foreignInfo: serde.Info{Topic: j.subscriptions.Topic, IsKey: true},
		asked:       in.counter(j.asks.Node, j.subscriptions.Sink), heard: in.counter(j.responses.Source, j.joins.Node),
	}
}

// foreignKey returns the foreign key of a row, or nil if there is no row or it has none.
func (j *foreignLeft[K, L, F, R, O]) foreignKey(e *encoder[F], k K, l L, has bool) ([]byte, error) {
	if !has {
		return nil, nil
	}
	key, ok := j.foreign(k, l)
	return e.encode(j.foreignInfo, key, !ok)
}

// take moves the subscription of a changed left row. A row that is deleted or has no foreign key waits for a response too: if the
// result changed with the same record, a join of the result with the left table would see both sides change at once, and could
// not know their previous values.
func (j *foreignLeft[K, L, F, R, O]) take(c *change[K, L]) error {
	key, err := j.key.encode(j.keyInfo, c.Key, false)
	if err != nil {
		return j.in.rt.Refuse(StageEncode, j.asks.Node, err)
	}
	is, err := j.foreignKey(&j.newForeign, c.Key, c.New, c.HasNew)
	if err != nil {
		if err := j.in.rt.Refuse(StageEncode, j.asks.Node, err); err != nil {
			return err
		}
	}
	was, _ := j.foreignKey(&j.oldForeign, c.Key, c.Old, c.HasOld) // a key that cannot be encoded was never subscribed to
	if was != nil && (is == nil || !bytes.Equal(was, is)) {
		if err := j.subscribe(was, join.Subscription{Left: key}, &c.Meta); err != nil {
			return err
		}
	}
	if !c.HasNew && !c.HasOld {
		return nil
	}
	return j.subscribe(is, join.Subscription{Wanted: true, Left: key}, &c.Meta)
}

func (j *foreignLeft[K, L, F, R, O]) subscribe(foreign []byte, s join.Subscription, m *Meta) error {
	j.sent = record.Record{Key: foreign, Value: s.Append(j.sent.Value[:0]), TimestampMs: m.Time.UnixMilli(), Headers: m.Headers}
	*j.asked++
	return j.in.rt.Send(j.subscriptions.Sink, j.subscriptions.Topic, &j.sent)
}

// Process implements plan.Chain.
func (j *foreignLeft[K, L, F, R, O]) Process(raw *record.Record) error {
	source := j.responses.Source
	var k K
	var r Opt[R]
	response, err := join.SplitResponse(raw.Value)
	if err == nil {
		k, err = j.l.key.Decode(raw.Key, j.keyInfo)
	}
	r.Ok = response.Value != nil
	if err == nil && r.Ok {
		r.Value, err = j.right.Decode(response.Value, j.rowInfo)
	}
	if err != nil {
		return j.in.rt.Refuse(StageDecode, source, err)
	}
	m := Meta{Time: time.UnixMilli(raw.TimestampMs), Topic: source.Topic, Partition: j.in.rt.Partition(), Offset: raw.Offset}
	if len(raw.Headers) > 0 {
		m.Headers = ownHeaders(raw.Headers)
	}
	if err := j.in.begin(m.Time, source, raw.Offset); err != nil {
		return err
	}
	*j.heard++
	if err := j.answered(k, response.Foreign, r, &m); err != nil {
		return err
	}
	return j.in.end()
}

// answered handles a response with the right row of a foreign key.
func (j *foreignLeft[K, L, F, R, O]) answered(k K, foreign []byte, r Opt[R], m *Meta) error {
	l, ms, has, err := j.look(k)
	if err != nil {
		return j.in.stopped(j.joins.Node, err)
	}
	if is, _ := j.foreignKey(&j.newForeign, k, l, has); (is == nil) != (foreign == nil) || !bytes.Equal(is, foreign) {
		return j.in.skip(j.joins.Node, whyStale)
	}
	if has && ms > m.Time.UnixMilli() {
		m.Time = time.UnixMilli(ms)
	}
	return j.settle(k, Opt[L]{l, has}, r, m)
}

// settle computes the result of a key, and emits the change unless value and time are unchanged.
func (j *foreignLeft[K, L, F, R, O]) settle(k K, l Opt[L], r Opt[R], m *Meta) error {
	v, ok, err := j.how.row(j.in, j.joins, k, l, r, true)
	if err != nil {
		return err
	}
	var row []byte
	key, err := j.rows.keyOf(k)
	if err == nil && ok {
		row, err = j.rows.rowOf(v, m.Time.UnixMilli())
	}
	if err != nil || key == nil {
		return j.in.stopped(j.joins.Node, err)
	}
	before, had, err := j.rows.Get(key)
	if err != nil || !had && row == nil || had && bytes.Equal(before, row) {
		return j.rows.wrap("read", err)
	}
	j.change = change[K, O]{Key: k, HasNew: row != nil, HasOld: had && j.out.old, Meta: *m}
	if j.change.HasOld {
		if j.change.Old, _, err = j.rows.decode(before); err != nil {
			return err
		}
	}
	if row == nil {
		err = j.rows.remove(key)
	} else {
		j.change.New, err = v, j.rows.wrap("write", j.rows.Put(key, row))
	}
	if err != nil {
		return err
	}
	return j.next(&j.change)
}

// foreignRight is the right side of a foreign-key join in one task. As a plan.Chain, it processes and stores the subscriptions:
//
//	[length of foreign key][foreign key][left key] → [time, 8 bytes]
type foreignRight[F, R any] struct {
	in           *instance
	node         *plan.Node
	source, sink *plan.Node
	store        *plan.Store
	rows         plan.Rows
	look         lookup[F, R]

	key              encoder[F]
	value            encoder[R]
	keyInfo, rowInfo serde.Info
	row, hi, at      []byte
	sent             record.Record
	room             int    // bytes that the current scan may still write
	rest             []byte // the subscription at which the next scan starts; empty: none
	failed           error  // an error during a scan
	visit            func(key, row []byte) bool
	heard, told      *int64 // count subscriptions and responses
}

func newForeignRight[K, L, F, R, O any](in *instance, j *foreignJoin[K, L, F, R, O]) *foreignRight[F, R] {
	r := &foreignRight[F, R]{
		in: in, node: j.answers.Node, source: j.subscriptions.Source, sink: j.responses.Sink,
		store: j.subscribed, rows: in.rows(j.subscribed), look: j.r.look(in), key: newEncoder(j.r.key), value: newEncoder(j.right),
		keyInfo: serde.Info{Topic: j.subscriptions.Topic, IsKey: true}, rowInfo: serde.Info{Topic: j.responses.Topic},
	}
	r.visit, r.heard, r.told = r.tell, in.counter(r.source, r.node), in.counter(r.node, r.sink)
	return r
}

// Process implements plan.Chain. A subscription carries the other table's time, which is unrelated to this task's other inputs,
// so it does not advance stream time or fire timers.
func (j *foreignRight[F, R]) Process(raw *record.Record) error {
	var k F
	s, err := join.SplitSubscription(raw.Value)
	if err == nil && raw.Key != nil {
		k, err = j.key.serde.Decode(raw.Key, j.keyInfo)
	}
	if err != nil {
		return j.in.rt.Refuse(StageDecode, j.source, err)
	}
	if err := j.in.begin(time.Time{}, j.source, raw.Offset); err != nil {
		return err
	}
	*j.heard++
	if s.GoOn {
		err = j.resumeNotify(k, s.Left, raw)
	} else {
		err = j.note(k, s, raw)
	}
	if err != nil {
		return err
	}
	j.in.within = false
	return nil
}

// note stores a subscription and responds to it, or removes it. A subscription without a foreign key only gets a response.
func (j *foreignRight[F, R]) note(k F, s join.Subscription, raw *record.Record) (err error) {
	var v Opt[R]
	var ms int64
	if raw.Key != nil {
		j.row = append(join.AppendSized(j.row[:0], raw.Key), s.Left...)
		if !s.Wanted {
			return storeError(j.store, "delete from", j.rows.Delete(j.row))
		}
		j.at = appendTime(j.at[:0], raw.TimestampMs)
		if err := j.rows.Put(j.row, j.at); err != nil {
			return storeError(j.store, "write", err)
		}
		if v.Value, ms, v.Ok, err = j.look(k); err != nil {
			return j.in.stopped(j.node, err)
		}
	}
	if !v.Ok || ms < raw.TimestampMs {
		ms = raw.TimestampMs
	}
	if err := j.prepare(raw.Key, v.Value, v.Ok, ms, raw.Headers); err != nil {
		return err
	}
	j.sent.Key = s.Left
	return j.send(j.sink.Topic)
}

// prepare builds a response in sent, except for its key. A value that cannot be encoded, and that the policy skips, counts as no
// row.
func (j *foreignRight[F, R]) prepare(foreign []byte, v R, has bool, ms int64, headers []record.Header) error {
	value, err := j.value.encode(j.rowInfo, v, !has)
	if err != nil {
		err = j.in.rt.Refuse(StageEncode, j.node, err)
	}
	response := join.Response{Foreign: foreign, Value: value}
	j.sent = record.Record{Value: response.Append(j.sent.Value[:0]), TimestampMs: ms, Headers: headers}
	return err
}

// take sends a change of a right row to all its subscribers.
func (j *foreignRight[F, R]) take(c *change[F, R]) error {
	key, err := j.key.encode(j.keyInfo, c.Key, false)
	if err != nil {
		return j.in.rt.Refuse(StageEncode, j.node, err)
	}
	if err := j.prepare(key, c.New, c.HasNew, c.Time.UnixMilli(), c.Headers); err != nil {
		return err
	}
	return j.notifyFrom(key, nil)
}

// resumeNotify sends the current row to the remaining subscribers, so that the last response of each is correct.
func (j *foreignRight[F, R]) resumeNotify(k F, from []byte, raw *record.Record) error {
	v, ms, ok, err := j.look(k)
	if err != nil {
		return j.in.stopped(j.node, err)
	}
	if !ok || ms < raw.TimestampMs {
		ms = raw.TimestampMs
	}
	if err := j.prepare(raw.Key, v, ok, ms, raw.Headers); err != nil {
		return err
	}
	return j.notifyFrom(raw.Key, from)
}

// notifyFrom sends the prepared response to the subscribers of a foreign key, starting at a left key, up to the limit of one step.
func (j *foreignRight[F, R]) notifyFrom(foreign, from []byte) error {
	j.row = join.AppendSized(j.row[:0], foreign)
	j.at, j.hi = append(append(j.at[:0], j.row...), from...), join.AppendBehind(j.hi[:0], j.row)
	j.room, j.rest, j.failed = notifyBytes, j.rest[:0], nil
	if err := j.rows.Range(j.at, j.hi, false, j.visit); err != nil {
		return storeError(j.store, "walk", err)
	}
	if j.failed != nil || len(j.rest) == 0 {
		return j.failed
	}
	j.sent.Key, j.sent.Value = foreign, join.Subscription{GoOn: true, Left: j.rest[len(j.row):]}.Append(j.sent.Value[:0])
	return j.send(j.source.Topic)
}

func (j *foreignRight[F, R]) send(topic string) error {
	*j.told++
	return j.in.rt.Send(j.sink, topic, &j.sent)
}

func (j *foreignRight[F, R]) tell(row, _ []byte) bool {
	if j.room <= 0 {
		j.rest = append(j.rest, row...)
		return false
	}
	j.sent.Key = row[len(j.row):]
	j.room -= notifyOverhead + len(j.sent.Key) + len(j.sent.Value)
	for _, h := range j.sent.Headers {
		j.room -= len(h.Key) + len(h.Value)
	}
	j.failed = j.send(j.sink.Topic)
	return j.failed == nil
}
