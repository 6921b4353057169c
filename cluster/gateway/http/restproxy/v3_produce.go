package restproxy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	// maxObjectBytes bounds the JSON of one record in a streamed body.
	maxObjectBytes = 4 << 20
	// keptObjectBytes is the size above which a buffer is not reused for the next object: no budget counts it while the client is
	// idle.
	keptObjectBytes = 64 << 10
	// maxInFlight is how many records of one request may be in flight.
	maxInFlight = 1024

	recordLike = `{"key":{"type":"STRING","data":"ada"},"value":{"type":"JSON","data":{"total":12}}}`
)

type v3Record struct {
	Partition *record.Partition `json:"partition_id"`
	Key       *v3Data           `json:"key"`
	Value     *v3Data           `json:"value"`
	Timestamp *time.Time        `json:"timestamp"`
	Headers   router.List[struct {
		Name  string `json:"name"`
		Value []byte `json:"value"`
	}] `json:"headers"`
}

type v3Data struct {
	Type     format          `json:"type"`
	Subject  string          `json:"subject"`
	Strategy string          `json:"subject_name_strategy"`
	ID       schema.ID       `json:"schema_id"`
	Version  schema.Number   `json:"schema_version"`
	Schema   string          `json:"schema"`
	Data     json.RawMessage `json:"data"`
}

// report is the result of one record. It is complete when delivered has a value, or at once if delivered is nil.
type report struct {
	fields    object
	apiError  error
	delivered chan client.Delivery
}

// v3Produce responds to each object of the body with one object, in order. A body with a Content-Length is read first: its client
// may not read before it has sent everything.
func (c *call) v3Produce() (err error) {
	if err := c.mayWrite(c.PathValue("topic")); err != nil {
		return err
	}
	if err := c.Throttle(router.Produce); err != nil {
		return err
	}
	if c.ContentLength < 0 {
		if strings.EqualFold(c.Header.Get("Expect"), "100-continue") {
			c.Writer.WriteHeader(http.StatusContinue)
		}
		out, err := c.Duplex(router.JSONType)
		if err != nil {
			return err
		}
		return c.produceAll(&objects{from: c.Records(), most: maxObjectBytes, streamed: true}, out)
	}
	body, err := c.Bytes()
	if err != nil {
		return err
	}
	in := &objects{from: bytes.NewReader(body), most: router.MaxBodyBytes + 1}
	first, size, err := in.next()
	if err != nil {
		return unreadable(err)
	}
	if len(bytes.TrimSpace(body[size:])) == 0 {
		fields, err := c.produce(c.schemas(), first, 0).await()
		if err != nil {
			return err
		}
		return c.ok(fields)
	}
	out, err := c.Stream(router.JSONType)
	if err != nil {
		return err
	}
	return c.produceAll(&objects{from: bytes.NewReader(body), most: in.most}, out)
}

func unreadable(err error) error {
	if _, ok := errors.AsType[*apiError](err); ok || errors.Is(err, router.ErrBusy) {
		return err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it ends before a record does")
	}
	return refuse(badRequest, "the body cannot be read: %.200v; send records like %s", err, recordLike)
}

// produceAll keeps reading while earlier records are in flight, so that records share batches.
func (c *call) produceAll(in *objects, out *router.Stream) error {
	reports := make(chan report, maxInFlight)
	var answering sync.WaitGroup
	answering.Go(func() {
		for r := range reports {
			if len(r.delivered) == 0 {
				_ = out.Flush() // an error has canceled the request, and so the reading
			}
			if fields, err := r.await(); err != nil {
				_ = out.Add("", apiErrorOf(err, unknownTopicOfV3)) // likewise
			} else {
				_ = out.Add("", fields)
			}
			if len(reports) == 0 {
				_ = out.Flush()
			}
		}
	})
	defer answering.Wait()
	defer close(reports)
	for s := c.schemas(); ; {
		text, size, err := in.next()
		switch {
		case c.Context().Err() != nil:
			reports <- report{apiError: context.Cause(c.Context())}
		case err == nil:
			reports <- c.produce(s, text, in.held(size))
			continue
		case err != io.EOF:
			reports <- report{apiError: unreadable(err)} // the start of the next object is unknown
		}
		return nil
	}
}

// produce writes one object of the body, and releases its bytes from the budget once the record is done.
func (c *call) produce(s *schemas, text []byte, held int) report {
	c.Submit(held)
	r, fields, err := c.recordOf(s, text)
	if err != nil {
		c.Release(held)
		return report{apiError: err}
	}
	delivered := make(chan client.Delivery, 1)
	c.client().ProduceAsync(c.Context(), r, func(d client.Delivery) {
		c.Release(held)
		delivered <- d
	})
	return report{fields: fields, delivered: delivered}
}

// await blocks for deliveryTimeout at most.
func (r report) await() (object, error) {
	if r.delivered == nil {
		return nil, r.apiError
	}
	d := <-r.delivered
	r.fields["partition_id"], r.fields["offset"] = d.Partition, d.Offset
	return r.fields, d.Err
}

func (c *call) recordOf(s *schemas, text []byte) (r client.Record, fields object, err error) {
	var sent v3Record
	if err := router.Unmarshal(text, &sent, false); err != nil {
		return r, nil, unreadable(err)
	}
	at := time.Now()
	if sent.Timestamp != nil {
		at = *sent.Timestamp
	}
	if at.UnixMilli() < 0 {
		return r, nil, refuse(badRequest, "the timestamp lies before 1970; send a later one, or none")
	}
	r = client.Record{Topic: c.PathValue("topic")}.Timed(at.UnixMilli())
	fields = object{
		"error_code": http.StatusOK, "cluster_id": c.PathValue("cluster"), "topic_name": r.Topic,
		"timestamp": at.UTC().Format("2006-01-02T15:04:05.000Z"),
	}
	for _, h := range sent.Headers {
		r.Headers = append(r.Headers, record.Header{Key: h.Name, Value: h.Value})
	}
	if r.Key, err = c.bytesOf(s, "key", sent.Key, fields); err != nil {
		return r, nil, about(err, "the key")
	}
	if r.Value, err = c.bytesOf(s, "value", sent.Value, fields); err != nil {
		return r, nil, about(err, "the value")
	}
	t, err := c.target(r.Topic)
	if err != nil || sent.Partition == nil {
		return r, fields, err
	}
	p, err := partitionIn(t.Name, len(t.Partitions), strconv.Itoa(int(*sent.Partition)), notFound)
	return r.At(p), fields, err
}

// bytesOf encodes a key or a value, and describes it in the fields of the response.
func (c *call) bytesOf(s *schemas, part string, d *v3Data, fields object) (b []byte, err error) {
	if d == nil {
		return nil, nil
	}
	w := writer{format: format(strings.ToLower(string(d.Type)))}
	bySchema := w.format == "" || languageOf[w.format] != ""
	switch {
	case !bySchema && !slices.Contains([]format{formatBinary, formatJSON, formatString}, w.format):
		return nil, refuse(badRequest, "the type is %.40q; it may be BINARY, JSON, STRING, AVRO, JSONSCHEMA or PROTOBUF", d.Type)
	case !bySchema && (d.Schema != "" || d.ID != 0 || d.Version != 0 || d.Subject != ""):
		return nil, refuse(badRequest, "the type %s has no schema; leave out one of them", d.Type)
	case d.Schema != "" && w.format == "":
		return nil, refuse(badRequest, "a schema needs its type: AVRO, JSONSCHEMA or PROTOBUF")
	case d.Subject == "" && d.ID == 0 && d.Strategy != "" && d.Strategy != "TOPIC_NAME":
		return nil, refuse(badRequest, "the only subject_name_strategy is TOPIC_NAME; name another subject in the field subject")
	case bySchema && isNull(d.Data):
		return nil, nil
	case bySchema:
		subject := cmp.Or(d.Subject, c.PathValue("topic")+"-"+part)
		if w, err = s.writer(c.Context(), choice{w.format, d.ID, d.Schema, subject, d.Version}); err != nil {
			return nil, err
		}
	}
	b, err = w.bytes(d.Data)
	told := object{"type": strings.ToUpper(string(w.format)), "size": len(b)}
	if w.id != 0 {
		told["schema_id"] = w.id
	}
	if w.version != 0 {
		told["subject"], told["schema_version"] = w.subject, w.version
	}
	fields[part] = told
	return b, err
}

// objects splits a body into JSON values, with optional white space between them.
type objects struct {
	from       io.Reader
	streamed   bool // otherwise the body is held as a whole
	most, left int  // bytes of one object
	decoder    *json.Decoder
}

// next returns an object and how many bytes of the body it took, or io.EOF after the last.
func (o *objects) next() (text json.RawMessage, size int, err error) {
	if o.decoder == nil {
		o.decoder = json.NewDecoder(o)
	}
	o.left = o.most
	begun := o.decoder.InputOffset()
	err = o.decoder.Decode(&text)
	size = int(o.decoder.InputOffset() - begun)
	if size > keptObjectBytes {
		ahead, _ := io.ReadAll(o.decoder.Buffered()) // it is in memory
		o.from, o.decoder = io.MultiReader(bytes.NewReader(ahead), o.from), nil
	}
	return text, size, err
}

// held is how many bytes of the budget belong to one object.
func (o *objects) held(size int) int {
	if o.streamed {
		return size
	}
	return 0
}

// Read implements io.Reader.
func (o *objects) Read(b []byte) (int, error) {
	if o.left == 0 {
		return 0, refuse(tooLarge, "a record of a streamed body may have %d bytes of JSON; send it in a request of its own", o.most)
	}
	n, err := o.from.Read(b[:min(len(b), o.left)])
	o.left -= n
	return n, err
}
