//go:build integration

package nats

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/proto/nats/mapping"
)

// Goal: batches, counters, schedules, transforms, republishing and first_seq behave as in nats-server. Method: each scenario speaks the
// protocol to nats-server, to one node, and to each of three nodes, and writes down every response and stored message. The transcripts
// must be equal, except for times and the texts of errors.
func TestPublishingAgainstNATSServer(t *testing.T) {
	t.Parallel()
	truth, err := natsd.NewServer(&natsd.Options{
		Host: "127.0.0.1", Port: natsd.RANDOM_PORT, NoSigs: true, NoLog: true, JetStream: true, StoreDir: t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	truth.Start()
	t.Cleanup(func() { truth.Shutdown(); truth.WaitForShutdown() })
	one, three := newNodes(t, 1), newNodes(t, 3)
	if err := one.found(); err != nil || !truth.ReadyForConnections(limit) {
		t.Fatalf("the servers do not start: %v", err)
	}
	if err := three.found(); err != nil {
		t.Fatal(err)
	}
	for name, scenario := range publishingScenarios {
		t.Run(name, func(t *testing.T) {
			want := transcribe(t, truth.ClientURL(), name+"x", scenario)
			t.Logf("nats-server:\n%s", strings.Join(want, "\n"))
			for i, address := range append(one.addresses, three.addresses...) {
				got := transcribe(t, address, name+strconv.Itoa(i), scenario)
				for line := range max(len(got), len(want)) {
					if g, w := lineOf(got, line), lineOf(want, line); g != w {
						t.Errorf("node %d, line %d:\n got %.400s\nwant %.400s", i, line, g, w)
					}
				}
				if t.Failed() {
					return
				}
			}
		})
	}
}

// Goal: a mapping gives the same subjects as in nats-server, so messages stay in their partitions after a move. Method: every function
// on tokens of several lengths.
func TestMappingsAgainstNATSServer(t *testing.T) {
	for _, function := range []string{
		"wildcard(2)", "partition(1000)", "partition(1000,2,1)", "partition(0,1)", "split(1,-)", "splitFromLeft(1,2)", "splitFromRight(1,2)",
		"sliceFromLeft(1,2)", "sliceFromRight(1,2)", "sliceFromRight(1,0)", "left(1,2)", "right(1,2)", "random(1)",
	} {
		const source = "in.*.*.>"
		destination := "out.{{" + function + "}}.>"
		truth, err := natsd.NewSubjectTransform(source, destination)
		ours, ourErr := mapping.Parse(source, destination)
		if err != nil || ourErr != nil {
			t.Fatal(err, ourErr)
		}
		for _, token := range []string{"a", "ab", "a-b", "-ab-", "a--bc", "abcdef"} {
			subject := "in." + token + ".second.the.rest"
			if got, _ := ours.Map(subject, func(int) int { return 0 }); got != truth.TransformSubject(subject) {
				t.Errorf("%s of %s: got %s, want %s", function, token, got, truth.TransformSubject(subject))
			}
		}
	}
}

func lineOf(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return "nothing"
}

// script is a client that writes down what it sees. In all that it sends and sees, § is the name of its stream.
type script struct {
	*reader
	lines     []string
	responses *nats.Subscription // to fast batches
}

func transcribe(t *testing.T, address, stream string, scenario func(*script)) []string {
	s := &script{reader: newReader(t, address, "ready")} // waits until streams can be created
	s.stream, s.responses = stream, s.subscribe("_INBOX."+stream+".>", "")
	scenario(s)
	return s.lines
}

var (
	unstable   = regexp.MustCompile(`"description":"(\\.|[^"\\])*",?|\d{4}-\d\d-\d\dT[\d:.]+Z|Millstream-Schedule-Sequence:\[\d+\] `)
	longFiller = regexp.MustCompile(`x{100,}`)
)

func (s *script) note(format string, args ...any) {
	line := longFiller.ReplaceAllStringFunc(fmt.Sprintf(format, args...), func(x string) string { return strconv.Itoa(len(x)) + "x" })
	s.lines = append(s.lines, unstable.ReplaceAllString(strings.ReplaceAll(line, s.stream, "§"), ""))
}

// message takes headers as "name: value".
func (s *script) message(subject, payload string, headers ...string) *nats.Msg {
	own := func(text string) string { return strings.ReplaceAll(text, "§", s.stream) }
	m := nats.NewMsg(own(subject))
	m.Data = []byte(own(payload))
	for _, h := range headers {
		name, value, _ := strings.Cut(own(h), ": ")
		m.Header.Add(name, value)
	}
	return m
}

func (s *script) request(subject, payload string, headers ...string) []byte {
	s.Helper()
	response, err := s.conn.RequestMsg(s.message(subject, payload, headers...), limit)
	s.ok(err)
	return response.Data
}

// sorted returns JSON with its fields in order.
func sorted(text []byte) []byte {
	var value any
	if json.Unmarshal(text, &value) == nil {
		text, _ = json.Marshal(value)
	}
	return text
}

// ask publishes, and notes the response.
func (s *script) ask(subject, payload string, headers ...string) {
	s.Helper()
	s.note("%s %v: %s", subject, headers, sorted(s.request(subject, payload, headers...)))
}

// configure creates or updates the stream, and notes the error or the named settings with the state. Its subjects are §.>.
func (s *script) configure(verb, settings string) {
	s.Helper()
	var info struct {
		Error  *nats.APIError
		Config map[string]json.RawMessage
		State  nats.StreamState
	}
	s.ok(json.Unmarshal(s.request("$JS.API.STREAM."+verb+".§", `{"name":"§","subjects":["§.>"],`+settings+`}`), &info))
	if info.Error != nil {
		s.note("%s %s: %d", verb, settings, info.Error.ErrorCode)
		return
	}
	maps.DeleteFunc(info.Config, func(name string, value json.RawMessage) bool {
		return !strings.Contains(settings+"allow_rollup_hdrs", name) || string(value) == "false"
	})
	config, _ := json.Marshal(info.Config)
	s.note("%s: %s, sequences %d to %d", verb, sorted(config), info.State.FirstSeq, info.State.LastSeq)
}

func (s *script) state() nats.StreamState {
	s.Helper()
	var info nats.StreamInfo
	s.ok(json.Unmarshal(s.request("$JS.API.STREAM.INFO.§", ""), &info))
	return info.State
}

// contents notes all messages of the stream.
func (s *script) contents() {
	s.Helper()
	state := s.state()
	s.note("%d messages, %d to %d", state.Msgs, state.FirstSeq, state.LastSeq)
	for sequence := max(state.FirstSeq, 1); sequence <= state.LastSeq; sequence++ {
		s.stored(sequence)
	}
}

func (s *script) stored(sequence uint64) {
	s.Helper()
	old, err := s.conn.JetStream(nats.MaxWait(limit))
	s.ok(err)
	if m, err := old.GetMsg(s.stream, sequence); err == nil {
		s.note("%d: %s %v %q", sequence, m.Subject, m.Header, m.Data)
	} else {
		s.note("%d: %v", sequence, err)
	}
}

func (s *script) awaitSequence(last uint64) {
	s.Helper()
	s.until(fmt.Sprint("the stream has sequence ", last), func() bool { return s.state().LastSeq >= last })
}

// atomic sends a message of an atomic batch, and notes the response.
func (s *script) atomic(id string, sequence int, subject, payload string, headers ...string) {
	s.Helper()
	s.ask(subject, payload, append(headers, "Nats-Batch-Id: "+id, fmt.Sprint("Nats-Batch-Sequence: ", sequence))...)
}

// fast sends a message of a fast batch with the reply subject INBOX.control.$FI, and notes as many responses as it is told.
func (s *script) fast(control string, responses int, payload string, headers ...string) {
	s.Helper()
	m := s.message("§.a", payload, headers...)
	m.Reply = "_INBOX." + s.stream + "." + control + ".$FI"
	s.ok(s.conn.PublishMsg(m))
	for range responses {
		response, err := s.responses.NextMsg(limit)
		s.ok(err)
		s.note("%s: %s", control, sorted(response.Data))
	}
}

func (s *script) heard(sub *nats.Subscription) {
	s.Helper()
	m, err := sub.NextMsg(limit)
	s.ok(err)
	s.note("heard %s %v %q", m.Subject, m.Header, m.Data)
}

func scheduleAt(offset time.Duration) string {
	return "Nats-Schedule: @at " + time.Now().Add(offset).UTC().Format(time.RFC3339Nano)
}
