package mqtt

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	sessionPrefix = "session-" // followed by a number, it is a source partition
	maxSessions   = 1024
	maxEarlyBytes = 64 << 20
)

// Source returns the plugin mqtt-source, which subscribes to topics of an MQTT broker.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "mqtt-source", Doc: "Subscribes to topics of an MQTT broker.", KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "mqtt.topics", Type: connect.List, Required: true, Doc: "the filters that are subscribed to, with + and #"},
			connect.Key{Name: "topic", Required: true, Doc: "the destination topic"},
			connect.Key{
				Name: "session.expiry.ms", Type: connect.Duration, Default: "168h", Min: 1000, Max: 1 << 41,
				Doc: "how long the broker keeps messages while the connector is disconnected",
			},
			connect.Key{
				Name: "receive.maximum", Type: connect.Int, Default: "10000", Min: 1, Max: 65535,
				Doc: "the maximum number of unacknowledged messages",
			},
			messages.PayloadKey(),
		),
		Validate: validateSource,
		Check:    check,
		Tasks:    func(_ connect.Config, limit int) int { return min(limit, maxSessions) },
		Writes:   func(c connect.Config) []string { return []string{c["topic"]} },
		Forget:   forget,
		CheckOffset: func(_ connect.Config, was, _ connect.Position) error {
			return history.CheckRemote(was, "publish lost messages again")
		},
		Source: func(t connect.Task) connect.Source {
			inbox := messages.NewInbox[arrival](t.Config.Int("receive.maximum"))
			return &source{task: t, inbox: inbox, sessions: map[string]*session{}}
		},
	}
}

func validateSource(c connect.Config) []connect.Problem {
	filters := c.List("mqtt.topics")
	if len(filters) == 0 {
		return connect.Problemf("mqtt.topics", "names no filter")
	}
	for _, filter := range filters {
		if strings.HasPrefix(filter, "$share/") {
			return connect.Problemf("mqtt.topics", "takes filters without $share: with tasks.max above 1 the connector shares them itself")
		}
		levels := strings.Split(filter, "/")
		for i, level := range levels {
			wildcard := level == "+" || level == "#" && i == len(levels)-1
			if !wildcard && messages.Escape(level, "+#") != level || len(filter) > maxText/2 {
				return connect.Problemf("mqtt.topics", "%.100q is no filter: + and # stand alone between slashes, and # at the end", filter)
			}
		}
	}
	_, problems := server(c)
	return problems
}

// forget ends sessions until the broker has no more, since there may have been more tasks earlier.
func forget(ctx context.Context, t connect.Task) error {
	for n := range maxSessions {
		c, err := connectOnce(ctx, t, clientID(t, n))
		if err != nil {
			return err
		}
		if c.close(); !c.connack.SessionPresent && n >= t.Count {
			break
		}
	}
	return nil
}

type source struct {
	task     connect.Task
	inbox    *messages.Inbox[arrival]
	sessions map[string]*session
	first    []connect.Record // record which sessions exist, before any message arrives
	early    early
	arrived  time.Time // when Read last had messages
	lost     int64
	losses   messages.Losses
}

// session is a persistent MQTT session. Its source offset is {task attempt, messages read in it}, with its filters as the note.
type session struct {
	*connection
	position connect.Position
	unacked  []uint16 // packet IDs of the newest messages; 0 for QoS 0
	durable  uint64   // the number of durable messages of this task attempt
}

type arrival struct {
	session *session
	message *paho.Publish
}

// early buffers the messages that arrive while the source opens. In a full inbox they would block the responses to subscriptions.
type early struct {
	mu       sync.Mutex
	arrivals []arrival
	bytes    int
	over     bool
}

func (e *early) keep(a arrival) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.over || e.bytes >= maxEarlyBytes {
		return false
	}
	e.arrivals, e.bytes = append(e.arrivals, a), e.bytes+a.size()
	return true
}

// take returns about a megabyte of messages. From then on nothing more is buffered.
func (e *early) take() []arrival {
	e.mu.Lock()
	defer e.mu.Unlock()
	n := 0
	for size := 0; n < len(e.arrivals) && size < messages.ReadBytes; n++ {
		size += e.arrivals[n].size()
	}
	some := slices.Clone(e.arrivals[:n])
	e.arrivals, e.over = slices.Delete(e.arrivals, 0, n), true
	return some
}

func (a arrival) size() int { return len(a.message.Topic) + len(a.message.Payload) + 200 }

func (s *source) Open(ctx context.Context, from connect.Resume) error {
	count := s.task.Count
	for where := range from.Positions {
		if n, err := strconv.Atoi(strings.TrimPrefix(where, sessionPrefix)); err == nil && n < maxSessions {
			count = max(count, n+1)
		}
	}
	filters := s.task.Config.List("mqtt.topics")
	if s.task.Preview {
		return s.join(ctx, paho.Connect{ClientID: temporaryID(s.task), CleanStart: true}, connect.Position{}, filters, "")
	}
	if count > 1 {
		for i := range filters {
			filters[i] = "$share/" + messages.Escape(clientName(s.task), "/+#%") + "/" + filters[i]
		}
	}
	logs := messages.NewLogs(from)
	for n := s.task.Number; n < count; n += s.task.Count {
		where := sessionPrefix + strconv.Itoa(n)
		hello := paho.Connect{ClientID: clientID(s.task, n), Properties: &paho.ConnectProperties{
			SessionExpiryInterval: new(uint32(s.task.Config.Duration("session.expiry.ms").Seconds())),
			ReceiveMaximum:        new(uint16(s.task.Config.Int("receive.maximum"))),
			RequestProblemInfo:    true, // without it some brokers leave out the properties of messages
		}}
		at := connect.Position{Where: where, At: connect.Mark{logs.NewGeneration(where)}, Note: strings.Join(filters, "\n")}
		if err := s.join(ctx, hello, at, filters, from.Positions[where].Note); err != nil {
			return err
		}
		s.first = append(s.first, connect.Record{Position: at})
	}
	return nil
}

// join opens a session, and changes its subscriptions from the previous filters to these.
func (s *source) join(ctx context.Context, hello paho.Connect, at connect.Position, filters []string, before string) (err error) {
	one := &session{position: at}
	receive := func(m *paho.Publish) {
		if a := (arrival{one, m}); !s.early.keep(a) {
			s.inbox.Put(a)
		}
	}
	if one.connection, err = dial(ctx, s.task, hello, receive, s.inbox.Fail); err != nil {
		return err
	}
	s.sessions[at.Where] = one
	if before != "" && !one.connack.SessionPresent {
		s.lost++
		s.task.Logger.Warn("the broker has not kept the session: messages since its end are lost", "session", hello.ClientID)
		s.losses.Add(s.task.Now(), at.Where, fmt.Sprintf("the broker has not kept the session %q, so messages since its end are lost: "+
			"turn on the broker's persistence, or raise session.expiry.ms", hello.ClientID))
	}
	if before == "" && one.connack.SessionPresent {
		s.task.Logger.Warn("the broker has a session of which the connector has no offset", "session", hello.ClientID)
		s.losses.Add(s.task.Now(), at.Where, fmt.Sprintf("the broker already has the session %q, but the connector has no offset of it, "+
			"as after a restore: publish the messages again that the topic lacks", hello.ClientID))
	}
	for _, filter := range filters {
		// Retained messages come with a new subscription only.
		answer, err := one.client.Subscribe(ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{
			{Topic: filter, QoS: 1, RetainHandling: 1},
		}})
		switch {
		case answer != nil && len(answer.Reasons) == 1 && answer.Reasons[0] != packets.SubackGrantedQoS1:
			return fmt.Errorf("subscribe to %q with QoS 1: %s", filter, (&packets.Suback{Reasons: answer.Reasons}).Reason(0))
		case err != nil:
			return fmt.Errorf("subscribe to %q: %w", filter, err)
		}
	}
	for filter := range strings.SplitSeq(before, "\n") {
		if filter != "" && !slices.Contains(filters, filter) {
			if _, err := one.client.Unsubscribe(ctx, &paho.Unsubscribe{Topics: []string{filter}}); err != nil {
				return fmt.Errorf("unsubscribe from %q: %w", filter, err)
			}
		}
	}
	return nil
}

func (s *source) Read(ctx context.Context) ([]connect.Record, error) {
	if err := s.acknowledge(ctx); err != nil {
		return nil, err
	}
	records := s.first
	for _, a := range s.early.take() {
		r, _ := s.record(a)
		records = append(records, r)
	}
	s.first = nil
	if records != nil {
		return records, nil
	}
	records, err := s.inbox.ReadWithin(ctx, s.wait(), s.record)
	if len(records) > 0 {
		s.arrived = s.task.Now()
	}
	return records, err
}

// wait returns a short timeout while acknowledgements are due: a broker with a full window sends nothing, and Stored is called
// only between two Reads. The timeout grows while the topic accepts nothing.
func (s *source) wait() time.Duration {
	if s.task.Preview || s.unacknowledged() == 0 {
		return messages.ReadWait
	}
	return max(time.Millisecond, min(s.task.Now().Sub(s.arrived)/8, messages.ReadWait))
}

func (s *source) record(a arrival) (connect.Record, int) {
	m, from := a.message, a.session
	from.position.At[1]++
	from.unacked = append(from.unacked, m.PacketID)
	r := connect.Record{Topic: s.task.Config["topic"], Key: data.Bytes([]byte(m.Topic)), Position: from.position}
	messages.SetPayload(&r, s.task.Config, m.Payload)
	if p := m.Properties; p != nil {
		for _, u := range p.User {
			r.Headers = append(r.Headers, record.Header{Key: u.Key, Value: []byte(u.Value)})
		}
		for _, h := range []record.Header{
			{Key: "mqtt.content.type", Value: []byte(p.ContentType)},
			{Key: "mqtt.response.topic", Value: []byte(p.ResponseTopic)},
			{Key: "mqtt.correlation.data", Value: p.CorrelationData},
		} {
			if len(h.Value) > 0 {
				r.Headers = append(r.Headers, h)
			}
		}
	}
	if m.Retain {
		r.Headers = append(r.Headers, record.Header{Key: "mqtt.retained", Value: []byte("true")})
	}
	return r, len(m.Topic) + len(m.Payload)
}

func (s *source) Acked(ctx context.Context, up []connect.Position) error {
	for _, p := range up {
		s.Stored(p, connect.Place{})
	}
	return s.acknowledge(ctx)
}

// Stored also covers the messages before p, since appends become durable in the order of reading. The source offset need not be
// durable, because the broker's session decides where to resume.
func (s *source) Stored(p connect.Position, _ connect.Place) {
	if one := s.sessions[p.Where]; one != nil && p.At[0] == one.position.At[0] {
		one.durable = max(one.durable, p.At[1])
	}
}

func (s *source) acknowledge(ctx context.Context) error {
	for _, one := range s.sessions {
		if err := one.acknowledge(ctx, len(one.unacked)-int(one.position.At[1]-one.durable)); err != nil {
			return fmt.Errorf("acknowledge: %w", err)
		}
	}
	return nil
}

// acknowledge acknowledges the oldest n messages in one write.
func (s *session) acknowledge(ctx context.Context, n int) error {
	if n <= 0 {
		return nil
	}
	var acks []byte
	for _, id := range s.unacked[:n] {
		if id != 0 {
			acks = append(acks, packets.PUBACK<<4, 2, byte(id>>8), byte(id))
		}
	}
	s.unacked = slices.Delete(s.unacked, 0, n)
	defer messages.Interrupt(ctx, s.socket)()
	s.socket.Lock()
	defer s.socket.Unlock()
	_, err := s.socket.Write(acks)
	return err
}

func (s *source) unacknowledged() (count int) {
	for _, one := range s.sessions {
		count += len(one.unacked)
	}
	return count
}

func (s *source) Figures() map[string]int64 {
	return map[string]int64{"unacknowledged_records": int64(s.unacknowledged()), "lost_sessions": s.lost}
}

// ReportTo implements history.Reporter.
func (s *source) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

func (s *source) Warnings() []string { return s.losses.Warnings(s.task.Now()) }

func (s *source) Close() error {
	s.inbox.Fail(net.ErrClosed)
	for _, one := range s.sessions {
		one.close()
	}
	return nil
}
