package stream

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The checkers of batches, counters and schedules.
const (
	tornBatch    = "an atomic batch is stored in part"
	holeInBatch  = "a record is stored after a rejected one"
	wrongTotal   = "a total is not the sum of its increments"
	wrongReceipt = "a receipt differs from the log"
	firedTwice   = "a schedule has fired twice"
	neverFired   = "a schedule has not fired"
)

// publishingRun is clients of batches with either counters or schedules, in a world with losses, restarts and foreign writes.
type publishingRun struct {
	*world
	counts   bool
	sizes    map[string]int // of the batches that were sent, by name
	stored   map[uint64]string
	findings map[string]string
}

func (s *publishingRun) check(ok bool, checker, format string, args ...any) {
	if !ok && s.findings[checker] == "" {
		s.findings[checker] = fmt.Sprintf(format, args...)
	}
}

func simulatePublishing(seed uint64, d defect) map[string]string {
	counts := seed%2 == 0
	rules := &config.Stream{AllowCounter: counts, AllowSchedules: !counts, AllowRollup: !counts, DuplicateWindow: time.Hour}
	s := &publishingRun{
		world: newWorld(seed, rules), counts: counts, sizes: map[string]int{}, stored: map[uint64]string{}, findings: map[string]string{},
	}
	s.settings.MaxBatchBytes = 600 // so that batches span several of the log's
	s.configure(s.settings)
	s.lossy, s.entries, s.defect = true, true, d
	for n := range 150 {
		switch key := "k" + strconv.Itoa(s.rand.IntN(4)); s.rand.IntN(16) {
		case 0:
			s.restart()
		case 1:
			s.depose()
		case 2, 3, 4:
			s.produceRecord(proposal(key, fmt.Sprintf(`{"val":"%d"}`, n)).Record, false)
		case 5:
			s.run(400*time.Millisecond, nil)
		default:
			s.sendBatch(n)
		}
		s.run(3*s.delay(), nil)
	}
	s.lossy = false
	s.run(20*time.Second, nil)
	s.checkLog()
	return s.findings
}

// sendBatch names each record by its coupling, batch and place. Some records repeat an id, or have a condition that fails.
func (s *publishingRun) sendBatch(n int) {
	p := Publish{Coupling: Coupling(s.rand.IntN(3))}
	name, size := fmt.Sprintf("%d/%d", p.Coupling, n), 1+s.rand.IntN(6)
	s.sizes[name] = size
	for i := range size {
		own := fmt.Sprintf("%s#%d", name, i)
		key, headers := "k"+strconv.Itoa(s.rand.IntN(4)), []string{"Name", own}
		if s.rand.IntN(3) == 0 {
			headers = append(headers, nats.HeaderMsgID, own)
		} else if i == 0 && p.Coupling == Atomic {
			headers = append(headers, nats.HeaderMsgID, strconv.Itoa(s.rand.IntN(60)))
		}
		if s.counts {
			headers = append(headers, nats.HeaderIncrement, strconv.Itoa(s.rand.IntN(9)-3))
		} else if s.rand.IntN(2) == 0 {
			pattern := "@at " + s.now.Add(50*s.delay()).Format(time.RFC3339Nano)
			if key = fmt.Sprintf("job.%d.%d", n, i); s.rand.IntN(8) == 0 {
				pattern = "@every 1s"
			}
			headers = append(headers, nats.HeaderSchedule, pattern, nats.HeaderScheduleTarget, "s.out", nats.HeaderRollup, "sub")
		}
		q := proposal(key, "", headers...)
		if s.rand.IntN(12) == 0 {
			q.LastSequence = new(uint64(1 << 40))
		}
		p.Records = append(p.Records, q)
	}
	s.send(s.life, p, func(answer any) {
		published, _ := answer.(Published)
		for i, r := range published.Receipts {
			if r.Verdict == Stored {
				s.stored[r.Sequence] = fmt.Sprintf("%s#%d=%s", name, i, r.Total)
			}
		}
	})
}

func (s *publishingRun) checkLog() {
	places, totals, fired := map[string][]int{}, map[string]int64{}, map[string][]string{}
	for _, r := range s.log {
		name, total := string(header(&r.Record, "Name")), ""
		if scheduler := header(&r.Record, nats.HeaderScheduler); scheduler != nil {
			fired[string(scheduler)] = append(fired[string(scheduler)], string(header(&r.Record, nats.HeaderScheduleNext)))
			continue
		}
		if s.counts {
			is := nats.ParseCounterValue(r.Value)
			if increment, ok := nats.ParseIncrement(header(&r.Record, nats.HeaderIncrement)); ok {
				s.check(is.Int64() == totals[string(r.Key)]+increment.Int64(), wrongTotal, "at %d", r.Offset)
				total = is.String()
			}
			totals[string(r.Key)] = is.Int64()
		}
		if told, ok := s.stored[sequence(r.Offset)]; ok {
			s.check(told == name+"="+total, wrongReceipt, "%s for %s=%s", told, name, total)
		}
		if batch, place, ok := strings.Cut(name, "#"); ok {
			i, _ := strconv.Atoi(place)
			places[batch] = append(places[batch], i)
		}
	}
	for batch, have := range places {
		switch batch[0] - '0' {
		case byte(Atomic):
			s.check(len(have) == s.sizes[batch], tornBatch, "%s has %v", batch, have)
		case byte(UntilRejected):
			s.check(slices.IsSorted(have) && have[len(have)-1] == len(have)-1, holeInBatch, "%s has %v", batch, have)
		}
	}
	s.checkFirings(fired)
}

// checkFirings takes the values of Nats-Schedule-Next by schedule. They differ unless an occurrence has fired twice.
func (s *publishingRun) checkFirings(fired map[string][]string) {
	for _, r := range s.log {
		if next := fired["s."+string(r.Key)]; isSchedule(&r.Record) {
			s.check(len(next) > 0, neverFired, "at %d", r.Offset)
			s.check(len(slices.Compact(slices.Clone(next))) == len(next), firedTwice, "at %d: %v", r.Offset, next)
		}
	}
}

// Goal: a batch is whole or absent, a counter is exact, and a schedule fires once. Method: seeds of a world that loses requests and
// responses, restarts the core, changes the leader, and has other writers; then the log is read.
func TestPublishingSeeds(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if findings := simulatePublishing(seed, ""); len(findings) > 0 {
			t.Fatalf("%v\nreplay: go test ./partition/stream -run PublishingSeeds -args -first-seed %d -seeds 1", findings, seed)
		}
	}
}

// Goal: each of those checkers finds what it is there for. Method: a world that breaks its contract in one way.
func TestPublishingControls(t *testing.T) {
	t.Parallel()
	for checker, d := range map[string]defect{
		tornBatch: "log loses its tail", holeInBatch: "appends lose their first record", wrongTotal: "appends are not guarded",
		wrongReceipt: "log loses its tail", firedTwice: "fetches skip records", neverFired: "the log forgets headers",
	} {
		found := false
		for seed := uint64(0); seed < 100 && !found; seed++ {
			found = simulatePublishing(seed, d)[checker] != ""
		}
		if !found {
			t.Errorf("%s, and nobody finds that %s", d, checker)
		}
	}
}

func scheduleIn(w *world, key string, delay time.Duration) Proposal {
	return proposal(key, "v", nats.HeaderSchedule, "@at "+w.now.Add(delay).Format(time.RFC3339Nano), nats.HeaderScheduleTarget, "s.out",
		nats.HeaderRollup, "sub")
}

// Goal: pending schedules cost no Step, and replaced ones no memory. Method: the core's next Tick and its entries, after each of a
// hundred subjects got a hundred schedules.
func TestPendingSchedulesRest(t *testing.T) {
	w := newWorld(1, &config.Stream{AllowSchedules: true, AllowRollup: true})
	w.eager = true
	for range 100 {
		var p Publish
		for i := range 100 {
			p.Records = append(p.Records, scheduleIn(w, strconv.Itoa(i), time.Hour))
		}
		got[Published](t, w, p)
	}
	w.run(time.Minute, nil)
	if entries, wait := len(w.life.scheduling.order), w.life.wake.Sub(w.now); entries > 2*pruneSlack || wait < 58*time.Minute {
		t.Errorf("%d entries, and the next Tick in %v", entries, wait)
	}
	w.run(2*time.Hour, nil)
	same(t, "records", got[Description](t, w, Describe{}).Records, int64(100))
	same(t, "log", len(w.log), 100*100+100)
}

// Goal: a schedule fires although another gateway never stops writing, and does not end one that this gateway has put in its place.
// Method: a foreign record every half millisecond; then a stale message for a replaced schedule.
func TestSchedulesBesideOtherWriters(t *testing.T) {
	w := newWorld(1, &config.Stream{AllowSchedules: true, AllowRollup: true})
	w.eager = true
	w.produceRecord(scheduleIn(w, "job", 100*time.Millisecond).Record, false)
	for range 2000 {
		w.produce("other", false)
		w.run(500*time.Microsecond, nil)
	}
	fired := func(r logged) bool { return string(r.Key) == "out" }
	i := slices.IndexFunc(w.log, fired)
	if i < 0 {
		t.Fatal("the schedule has not fired")
	}
	w.produceRecord(scheduleIn(w, "job", time.Second).Record, false)
	w.produceRecord(w.log[i].Record, false)
	end := len(w.log)
	w.run(2*time.Second, nil)
	same(t, "the second schedule has fired", slices.ContainsFunc(w.log[end:], fired), true)
}

// Goal: a record that is no total never gives a wrong one, and a valid record repairs the counter. Method: values from another gateway,
// read by the running incarnation and by a new one.
func TestForeignValuesInCounters(t *testing.T) {
	w := newWorld(1, &config.Stream{AllowCounter: true})
	increment := func() Receipt {
		return got[Published](t, w, Publish{Records: []Proposal{proposal("a", "", nats.HeaderIncrement, "1")}}).Receipts[0]
	}
	for _, value := range [][]byte{nil, {}, []byte("7"), []byte("{}"), []byte(`{"val":7}`), []byte(`{"val":"7.5"}`)} {
		w.produceRecord(record.Record{Key: []byte("a"), Value: value}, false)
		same(t, string(value), increment().Verdict, NotACounter)
		w.restart()
		same(t, string(value), increment().Verdict, NotACounter)
	}
	w.produceRecord(record.Record{Key: []byte("a"), Value: []byte(`{"val":"41"}`)}, false)
	same(t, "total", increment().Total, "42")
}

// Goal: a record that the broker or the authorizer rejects takes with it exactly the records that are coupled with it. Method: the
// second of three, under each coupling.
func TestSift(t *testing.T) {
	for coupling, want := range map[Coupling][]Verdict{
		Independent: {Stored, Failed, Stored}, UntilRejected: {Stored, Failed, Failed}, Atomic: {Failed, Failed, Failed},
	} {
		p := Publish{Records: []Proposal{{}, {LastID: "bad"}, {}}, Coupling: coupling}
		admitted, merge := p.Sift(func(q *Proposal) error {
			if q.LastID != "" {
				return errLost
			}
			return nil
		})
		var verdicts []Verdict
		for _, r := range merge(Published{Receipts: make([]Receipt, len(admitted.Records))}).Receipts {
			verdicts = append(verdicts, r.Verdict)
		}
		same(t, "verdicts", verdicts, want)
		same(t, "coupling", admitted.Coupling, coupling)
	}
}
