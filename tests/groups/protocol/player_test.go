//go:build integration

package protocol

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"flag"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var limit = flag.Duration("step-limit", 2*time.Minute, "how long a step waits for the response that until= names")

// absentField matches what only= shows of a field that the response lacks. It must not end the wait of until=.
var absentField = regexp.MustCompile(`\w+=\[\]`)

// starting matches the errors of a coordinator that is not ready yet, which every client retries.
var starting = regexp.MustCompile(`COORDINATOR_LOAD_IN_PROGRESS|COORDINATOR_NOT_AVAILABLE|NOT_COORDINATOR|CONCURRENT_TRANSACTIONS`)

// member is what a client remembers between requests.
type member struct {
	id                   string
	conn                 net.Conn
	epoch, previousEpoch int32
	sessionEpoch         int32 // of the next request in its share session
}

// player plays one script on one broker.
type player struct {
	t               *testing.T
	address, prefix string
	versions        map[int16]int16 // the broker's newest, by key
	members         map[string]*member
	topicIDs        map[string][16]byte
	producer        kmsg.InitProducerIDResponse
	messages        []string // the error messages of the last response
}

func newPlayer(t *testing.T, address string) *player {
	p := &player{
		t: t, address: address, prefix: rand.Text()[:8] + "-",
		versions: map[int16]int16{}, members: map[string]*member{}, topicIDs: map[string][16]byte{},
	}
	t.Cleanup(func() {
		for _, m := range p.members {
			m.disconnect()
		}
	})
	response, err := p.exchange(p.member("-"), kmsg.NewPtrApiVersionsRequest())
	p.must(err)
	for _, key := range response.(*kmsg.ApiVersionsResponse).ApiKeys {
		p.versions[key.ApiKey] = key.MaxVersion
	}
	p.play(&step{member: "-", verb: "FindCoordinator", args: map[string]string{"CoordinatorKeys": "$g"}})
	return p
}

func (p *player) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *player) member(name string) *member {
	if p.members[name] == nil {
		p.members[name] = &member{id: p.prefix + name}
	}
	return p.members[name]
}

func (m *member) disconnect() {
	if m.conn != nil {
		_ = m.conn.Close()
		m.conn = nil
	}
}

func (p *player) expand(text string) string { return strings.ReplaceAll(text, "$", p.prefix) }

func (p *player) topic(s *step) string { return p.expand(cmp.Or(s.args["topic"], "$t")) }

// play returns the response to a step, and whether it is the one that the step waits for.
func (p *player) play(s *step) (shown string, reached bool) {
	m := p.member(s.member)
	switch s.verb {
	case "produce":
		p.produce(s)
		return "ok", true
	case "disconnect":
		m.disconnect()
		return "ok", true
	}
	epochBefore, deadline := m.epoch, time.After(*limit)
	for {
		request := p.build(s)
		response, err := p.exchange(m, request)
		if err != nil {
			m.disconnect()
			p.messages = []string{err.Error()}
			return "disconnected", true
		}
		p.remember(m, request, response)
		whole := p.show(response, epochBefore, "", s.args["grep"])
		shown = p.show(response, epochBefore, s.args["only"], s.args["grep"])
		if strings.Contains(whole+absentField.ReplaceAllString(shown, ""), s.args["until"]) && !starting.MatchString(whole) {
			return shown, true
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-deadline:
			return whole, false
		}
	}
}

// exchange uses no client library, which would correct or retry what a script sends.
func (p *player) exchange(m *member, request kmsg.Request) (_ kmsg.Response, err error) {
	if m.conn == nil {
		m.conn, err = net.Dial("tcp", p.address)
		p.must(err)
	}
	p.must(m.conn.SetDeadline(time.Now().Add(*limit)))
	if _, err := m.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("script")).AppendRequest(nil, request, 1)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(m.conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(m.conn, frame); err != nil {
		return nil, err
	}
	headerBytes := 4
	if request.IsFlexible() && request.Key() != int16(kmsg.ApiVersions) {
		headerBytes++ // no tagged fields
	}
	response := request.ResponseKind()
	p.must(response.ReadFrom(frame[headerBytes:]))
	return response, nil
}

func (p *player) remember(m *member, request kmsg.Request, response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.CreateTopicsResponse:
		p.topicIDs[r.Topics[0].Topic] = r.Topics[0].TopicID
		// Kafka responds before its broker knows the topic.
		p.play(&step{member: "-", verb: "ListOffsets", args: map[string]string{
			"topic": r.Topics[0].Topic, "Timestamp": "-1", "until": "Offset=0",
		}})
	case *kmsg.InitProducerIDResponse:
		p.producer = *r
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if r.MemberID != nil {
			m.id = *r.MemberID
		}
		m.advance(r.MemberEpoch)
	case *kmsg.ShareGroupHeartbeatResponse:
		m.advance(r.MemberEpoch)
	case *kmsg.JoinGroupResponse:
		m.id = cmp.Or(r.MemberID, m.id)
		m.advance(r.Generation)
	case *kmsg.ShareFetchResponse:
		if r.ErrorCode == 0 {
			m.sessionEpoch = request.(*kmsg.ShareFetchRequest).ShareSessionEpoch + 1
		}
	case *kmsg.ShareAcknowledgeResponse:
		if r.ErrorCode == 0 {
			m.sessionEpoch = request.(*kmsg.ShareAcknowledgeRequest).ShareSessionEpoch + 1
		}
	}
}

func (m *member) advance(epoch int32) {
	if epoch > 0 && epoch != m.epoch {
		m.previousEpoch, m.epoch = m.epoch, epoch
	}
}

// produce writes a batch for each size in batches=, to partition=. transaction= is commit, abort or open.
func (p *player) produce(s *step) {
	for _, size := range p.numbers(s.args["batches"]) {
		p.produceBatch(s, int(size))
	}
}

// produceBatch uses a client of its own: one that has just flushed may send the next records before all of them are there.
func (p *player) produceBatch(s *step, size int) {
	options := []kgo.Opt{
		kgo.SeedBrokers(p.address), kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics(),
		kgo.DefaultProduceTopic(p.topic(s)), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100 * time.Millisecond),
	}
	outcome := s.args["transaction"]
	if outcome != "" {
		options = append(options, kgo.TransactionalID(rand.Text()), kgo.TransactionTimeout(10*time.Minute))
	}
	client, err := kgo.NewClient(options...)
	p.must(err)
	defer client.Close()
	if outcome != "" {
		p.must(client.BeginTransaction())
	}
	ctx, partition := p.t.Context(), int32(p.number(cmp.Or(s.args["partition"], "0")))
	written := kgo.AbortingFirstErrPromise(client)
	for range size {
		client.Produce(ctx, &kgo.Record{Partition: partition, Key: []byte("key"), Value: []byte("value")}, written.Promise())
	}
	p.must(client.Flush(ctx))
	p.must(written.Err())
	if outcome == "commit" || outcome == "abort" {
		p.must(client.EndTransaction(ctx, outcome == "commit"))
	}
}
