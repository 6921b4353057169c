package relay

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/stream"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Goal: a pipeline repeats only unapplied writes, and never changes their order. Method: scripts. "+a" adds write a; "=a" says that it may
// be stored and "-a" that it is unapplied; "@2" makes node 2 the leader and "?2" a leader that is not ready; a duration passes. After a
// colon stands what must follow: "a2" sends a to node 2, and "a!" fails it. Node 1 is the local one, and leads at first.
// "*a" adds a write with a deadline of 400 ms, and ".." begins a shutdown.
func TestPipeline(t *testing.T) {
	for name, script := range map[string]string{
		"undisturbed":            "+a:a1 +b:b1 =a =b",
		"transfer":               "+a:a1 +b:b1 +c:c1 =a -b +d @2 -c:b2c2d2 =b =c =d",
		"responses out of order": "+a:a1 +b:b1 -b -a @2:a2b2 =a =b",
		"new leader known first": "+a:a1 @2 +b -a:a2b2 =a =b",
		"stale leader":           "+a:a1 +b:b1 +c:c1 -a -b -c 10ms:a1 -a 10ms 10ms:a1 =a:b1c1 =b =c",
		"local leader not ready": "?1 +a:a1 +b -a @1:a1b1 =a =b",
		"other leader not ready": "?2 +a +b 1s:a2 =a:b2 =b",
		"overtaken":              "+a:a1 +b:b1 -a =b:a!",
		"no leader":              "+a:a1 -a +b 5s:a!b1 =b",
		"hung leader":            "+a:a1 @2 +b 5s:b2 +c:c2 -a:a! =b =c",
		"short deadline behind":  "?2 +a *b 300ms:b! @2:a2 =a",
		"deadline has passed":    "?2 *a 1s:a!",
		"late rejection":         "+a:a1 4s -a 1s:a!",
		"shutdown":               "+a:a1 -a ?2 .. 499ms 1ms:a!",
	} {
		var p pipeline
		hold := maxHold
		now, leader, writes := time.Unix(1, 0), destination{node: 1, local: true, ready: true}, map[byte]*write{}
		for step := range strings.FieldsSeq(script) {
			event, want, _ := strings.Cut(step, ":")
			switch verb, of := event[0], event[1]; verb {
			case '+':
				writes[of] = &write{deadline: now.Add(time.Minute)}
				p.add(now, writes[of])
			case '*':
				writes[of] = &write{deadline: now.Add(400 * time.Millisecond)}
				p.add(now, writes[of])
			case '.':
				hold = drainHold
			case '=', '-':
				p.responded(now, writes[of], writeOutcome{stored: verb == '=', again: verb == '-'})
			case '@', '?':
				leader = destination{node: record.MemberID(of - '0'), local: of == '1', ready: verb == '@'}
			default:
				d, _ := time.ParseDuration(event)
				now = now.Add(d)
			}
			got := ""
			for w, send := p.next(now, leader, hold); w != nil; w, send = p.next(now, leader, hold) {
				got += string(rune('a'+w.sequence-1)) + map[bool]string{true: fmt.Sprint(uint64(leader.node)), false: "!"}[send]
			}
			if got != want {
				t.Errorf("%s: %q follows %s", name, got, step)
			}
		}
		if p.open != 0 {
			t.Errorf("%s: %d writes are left", name, p.open)
		}
	}
}

// Goal: of a publish, only the unapplied records after all that may be stored are sent again. Method: two attempts.
func TestPublishStoredInPart(t *testing.T) {
	moved, unknown := stream.Receipt{Verdict: stream.Failed, Err: errMoved}, stream.Receipt{Verdict: stream.Failed, Err: fault.NotLeader}
	c := publishCall{records: make([]stream.Proposal, 5)}
	stored, rejection := c.take([]stream.Receipt{{Sequence: 1}, moved, unknown, moved, moved}, nil)
	if !stored || rejection == nil || c.from != 3 {
		t.Fatalf("stored: %v; %v from record %d", stored, rejection, c.from)
	}
	_, rejection = c.take([]stream.Receipt{{Sequence: 2}, {Sequence: 3}}, nil)
	if rejection != nil || c.receipts[0].Sequence != 1 || c.receipts[2].Err == nil || c.receipts[4].Sequence != 3 {
		t.Errorf("%v: %+v", rejection, c.receipts)
	}
}

// Goal: the mark of an unapplied write reaches another node, and 0.3.0 reads the same error without it. Method: decode in both ways.
func TestUnappliedOnTheWire(t *testing.T) {
	for _, err := range []error{errMoved, fault.New(fault.NotLeader, "in doubt")} {
		var w writer
		w.err(err)
		if got := (&reader{b: w.b}).err(); unapplied.Is(got) != unapplied.Is(err) || got.Error() != err.Error() {
			t.Errorf("%v arrives as %#v", err, got)
		}
		r, plain := reader{b: w.b}, new(apiv1.Error)
		if bad := proto.Unmarshal(r.raw(r.count()), plain); bad != nil || r.end() != nil || plain.Message != err.Error() {
			t.Errorf("%v as a plain error: %v, %v", err, plain, bad)
		}
	}
}
