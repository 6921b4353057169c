package runner

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/task"
)

// Goal: this build and 0.3.0 read each other's offset metadata. Method: random notes, also through that release's format.
func TestNotesRoundTrip(t *testing.T) {
	const released = "connect epoch=%d topic=%s reading=%x offset=%d"
	random := rand.New(rand.NewPCG(1, 0))
	for i := range 300 {
		old := note{epoch: random.Uint64(), topic: "a-_B", reading: random.Uint64(), offset: record.Offset(random.Int64())}
		n := old
		n.lineage = lineage{leaderEpoch: record.Epoch(random.Int32()), cluster: random.Uint32(), forkedAt: random.Int64(), inferred: i%2 == 0}
		n.fetched, n.incidents = record.Offset(random.Int64()), strings.Repeat("e-_", i%5)
		if i%3 == 0 {
			n.drops = task.Drops{Records: 1 + random.Int64N(9), AtMs: random.Int64(), Reason: whyDeadLetter, Place: "t/0@7"}
		}
		n.sentBound = sentBound{record.Offset(random.Int64()), boundScope(i % 4), random.Int64(), record.Epoch(i), assumedAll, random.Int64()}
		for range i % 3 {
			n.branch = n.branch.Fork(record.Offset(random.Int64()), "event")
		}
		for text, want := range map[string]note{n.String(): n, fmt.Sprintf(released, n.epoch, n.topic, n.reading, n.offset): old} {
			var then note
			_, err := fmt.Sscanf(text, released, &then.epoch, &then.topic, &then.reading, &then.offset)
			if got, ours := noteOf(broker.CommitOffset{Offset: n.offset, Metadata: text}); !ours || got != want || err != nil || then != old {
				t.Fatalf("%q is read as %v, and by the release as %v, %v", text, got, then, err)
			}
		}
	}
}

// Goal: no stored text panics, and an accepted row survives being written again. Method: fuzzing.
func FuzzHistoryRows(f *testing.F) {
	f.Add([]byte("output/0/t"), []byte(`{"ends":{"0":{"id":"a","epoch":3,"next":140}}}`))
	f.Add([]byte("degraded/0"), []byte(`{"note":" dropped=1,2,a,b","incidents":{"7":{"warning":"w","at":1}}}`))
	f.Add([]byte("rewound"), []byte("connect epoch=1 topic=a reading=1 offset=0 leader=2 cluster=f forked=0 inferred=false fetched=3~a~~1"))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		noteOf(broker.CommitOffset{Metadata: string(value)})
		_ = degradedRows{}.apply(origin.Row{Key: key, Value: value})
		first, second := sourceHistory{outputs: map[outputKey]*output{}}, sourceHistory{outputs: map[outputKey]*output{}}
		_ = first.apply(origin.Row{Key: key, Value: value})
		for _, o := range first.outputs {
			o.changed, o.Gaps = true, append(o.Gaps, "g") // an empty list would be read back as nil
		}
		for _, row := range first.changedRows() {
			if err := second.apply(row); err != nil || !reflect.DeepEqual(first, second) {
				t.Errorf("%s: %v", row.Value, err)
			}
		}
	})
}

// logWithEpochs returns a log that ends at 300. Each leader epoch is followed by its first offset.
func logWithEpochs(start record.Offset, epochs ...int) history.Log {
	v := &segment.View{LogEnd: 300}
	for e := range slices.Chunk(epochs, 2) {
		v.Epoch = record.Epoch(e[0])
		v.Epochs = append(v.Epochs, segment.EpochStart{Epoch: v.Epoch, Start: record.Offset(e[1])})
	}
	return history.Log{Start: start, End: v.LogEnd, Epoch: v.Epoch, EpochEnd: func(e record.Epoch) (record.Epoch, record.Offset, error) {
		e, end := v.EndOffsetFor(e)
		return e, end, nil
	}}
}

// Goal: a sink keeps its branch whoever commits, no offset counts across a fork, and doubt gives a warning.
// Method: a table of what is stored, with the offset 200, and of logs. The stored lineage is that of a restore at 50.
func TestLocate(t *testing.T) {
	topic := &placement.Topic{Name: "t", ID: record.TopicID{1}}
	was := part{topic: topic, lineage: lineage{leaderEpoch: 1002, branch: history.Branch{ID: "b", Start: 50}}}
	at := func(text string) broker.CommitOffset { return broker.CommitOffset{Offset: 200, Metadata: text} }
	ahead := was.lineage
	ahead.fetched = 250
	var (
		crashed    = at(note{1, topic.ID.String(), 1, 200, ahead}.String())
		copied     = was.lineageNote()
		own        = at(note{1, topic.ID.String(), 1, 200, was.lineage}.String())
		released   = at(fmt.Sprintf(noteForm, 1, topic.ID.String(), 1, 200))
		set, reset = at(copied.String()), broker.CommitOffset{Offset: -1}
		restarted  = logWithEpochs(0, 2, 0, 1002, 50, 1003, 150)
		expired    = logWithEpochs(160, 1003, 150)
		recovered  = logWithEpochs(0, 2, 0, 1002, 50, 2002, 100)
	)
	for name, c := range map[string]struct {
		stored broker.CommitOffset
		copied note
		log    history.Log
		next   record.Offset
		branch string // its id, or "new"
		warns  bool
	}{
		"restart":             {own, copied, logWithEpochs(0, 1002, 50, 1003, 200), 200, "b", false},
		"power cut":           {own, copied, restarted, 150, "new", true},
		"crash":               {crashed, copied, logWithEpochs(0, 1002, 50, 1003, 250), 200, "b", false},
		"uncommitted are cut": {crashed, copied, logWithEpochs(0, 1002, 50, 1003, 249), 200, "new", true},
		"cut, then recovery":  {own, copied, logWithEpochs(0, 1002, 50, 1003, 150, 2003, 250), 150, "new", true},
		"recovery":            {own, copied, recovered, 100, "new", true},
		"set":                 {set, note{}, expired, 200, "b", false},
		"reset":               {reset, copied, expired, 160, "b", false},
		"tool":                {at(""), copied, restarted, 200, "b", false},
		"0.3.0 in between":    {released, copied, restarted, 200, "b", false},
		"set, then recovery":  {set, note{}, recovered, 100, "new", true},
		"tool, then recovery": {at(""), copied, recovered, 100, "new", true},
		"tool, no lineage":    {at(""), note{}, restarted, 200, "new", true},
		"upgrade":             {released, note{}, restarted, 200, "", true},
		"no groups":           {reset, note{}, restarted, 0, "new", true},
		"expired elections":   {reset, note{}, expired, 160, "", true},
		"recreated":           {at(fmt.Sprintf(noteForm, 1, "x", 1, 200)), note{}, logWithEpochs(0, 2, 0), 0, "", false},
	} {
		locate := func() *part {
			p := &part{topic: topic, stored: c.stored, copied: c.copied}
			if err := p.locate(c.log, "", time.Unix(1, 0)); err != nil {
				t.Fatal(name, err)
			}
			return p
		}
		p := locate()
		branch := p.branch.ID
		if len(branch) > 1 {
			branch = "new"
		}
		if p.next != c.next || branch != c.branch || (p.forkedAt != 0) != c.warns {
			t.Errorf("%s: continues at %d with %+v", name, p.next, p.lineage)
		}
		if branch == "new" && locate().branch == p.branch {
			t.Errorf("%s: a repetition has the same branch", name)
		}
	}
}

// Goal: the first record has a suffix only if its log is younger than a restore, and 0.3.0 has not read it. Method: a table.
func TestInferLineage(t *testing.T) {
	fresh, restored := logWithEpochs(0, 2, 0), logWithEpochs(0, 2, 0, 1002, 50)
	for name, c := range map[string]struct {
		ancestry                ancestry
		log                     history.Log
		upgraded, suffix, warns bool
	}{
		"never restored":   {ancestry{}, fresh, false, false, false},
		"created later":    {ancestry{restores: 1}, fresh, false, true, true},
		"read by 0.3.0":    {ancestry{restores: 1}, fresh, true, false, true},
		"signs expired":    {ancestry{possible: true}, fresh, false, false, true},
		"in the backup":    {ancestry{restores: 1}, restored, false, false, true},
		"between restores": {ancestry{restores: 2}, restored, false, true, true},
		"restored empty":   {ancestry{}, logWithEpochs(0, 1002, 0), false, true, true},
	} {
		p := &part{topic: &placement.Topic{}, ancestry: c.ancestry}
		err := p.inferLineage(c.log, "c", c.upgraded, time.Unix(1, 0))
		if err != nil || (p.branch.Suffix(0) != "") != c.suffix || p.inferred != c.warns {
			t.Errorf("%s: %+v, %v", name, p.lineage, err)
		}
	}
}

// Goal: a recovery of the first partition changes no ids of the others, and hides no restore. Method: lists of losses.
func TestOnlyRecovered(t *testing.T) {
	losses := []meta.Loss{{Cause: meta.LostByTopicRecover, Partition: 1}, {Cause: meta.LostByTopicRecover}, {Cause: meta.LostByRestore}}
	for n, want := range []bool{false, false, true, false} {
		if isOnlyRecovered(losses[:n]) != want {
			t.Error(losses[:n])
		}
	}
}

// Goal: stored counts of dropped records stay readable. Method: the sample of their first format, of a task, a sink and a source.
func TestStoredDrops(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/dropped-records-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines, rows := strings.Split(string(sample), "\n"), degradedRows{}
	n, _ := noteOf(broker.CommitOffset{Offset: 7, Metadata: lines[1]})
	key, value, _ := strings.Cut(lines[2], " ")
	if err := rows.apply(origin.Row{Key: []byte(key), Value: []byte(value)}); err != nil || rows[2].Incidents[7] != (incident{"w", 4}) {
		t.Error(rows, err)
	}
	for _, got := range []task.Drops{task.ReadDrops(lines[0]), n.drops, task.ReadDrops(rows[2].Note)} {
		if got != (task.Drops{Records: 3, AtMs: 5000, Reason: whyDeadLetter, Place: "t/0@6"}) {
			t.Error(got)
		}
	}
}

// Goal: stored lineages and rows stay readable. Method: the sample of their first format.
func TestStoredHistory(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/connector-history-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(sample)), "\n")
	bound := sentBound{12, boundExact, 13, 14, 16, 15}
	branch := history.Branch{ID: "c", Parent: "b", Start: 5}
	want := note{1, "a", 15, 7, lineage{
		2002, 16, 9, true, branch, 11, bound, growthNote{}, tombstoneNote{}, 0, "e30", "", 0, false, task.Drops{}, false, false,
	}}
	if got, ours := noteOf(broker.CommitOffset{Offset: 7, Metadata: lines[0]}); !ours || got != want {
		t.Error(got)
	}
	h := sourceHistory{outputs: map[outputKey]*output{}}
	for _, line := range lines[1:] {
		key, value, _ := strings.Cut(line, " ")
		if err := h.apply(origin.Row{Key: []byte(key), Value: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
	o := &output{Ends: map[uint]outputEnd{1: {"a", 3, 140, 120, true}}, Gone: 4, Loss: 5, Incomplete: true, Gaps: []string{"g"}, GapsAt: 6}
	if !reflect.DeepEqual(h, sourceHistory{outputs: map[outputKey]*output{{2, "t"}: o}, rewoundAt: 8, acceptedLoss: 9}) {
		t.Error(h)
	}
}

// Goal: a sink's missed records and a source's topic ID stay readable. Method: the sample of their first format.
func TestStoredGaps(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/connector-gaps-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	metadata, row, _ := strings.Cut(string(sample), "\n")
	if n, ours := noteOf(broker.CommitOffset{Offset: 7, Metadata: metadata}); !ours || n.missed != 6 || n.String() != metadata {
		t.Error(n)
	}
	key, value, _ := strings.Cut(row, " ")
	h := sourceHistory{outputs: map[outputKey]*output{}}
	if err := h.apply(origin.Row{Key: []byte(key), Value: []byte(value)}); err != nil || h.outputs[outputKey{2, "t"}].TopicID != "b" {
		t.Error(h, err)
	}
}

// Goal: a sink's receipt stays readable between the other parts of its note. Method: the sample of its first format.
func TestStoredReceipt(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/connector-receipt-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	metadata := strings.TrimSpace(string(sample))
	n, ours := noteOf(broker.CommitOffset{Offset: 7, Metadata: metadata})
	if !ours || n.receipt != "a-Z_9" || n.missed != 6 || n.partitions != 3 || n.incidents != "e30" || n.String() != metadata {
		t.Error(n)
	}
}

// Goal: what a sink has noted of tombstones and dates stays readable. Method: the sample of its first format.
func TestStoredTombstoneNote(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/connector-tombstones-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	metadata := strings.TrimSpace(string(sample))
	want := tombstoneNote{beganWith: 2, cleaned: 18, expired: 5, lacksDeletes: true, hasReturned: true, assumesEmpty: true, start: 1}
	n, ours := noteOf(broker.CommitOffset{Offset: 7, Metadata: metadata})
	if !ours || n.tombstoneNote != want || n.dayFirstAt != 19 || n.receipt != "a-Z_9" || n.String() != metadata {
		t.Error(n)
	}
}

// Goal: a new hole always concerns a source, and a lost end only if no row shows how far it has written. Method: a table.
func TestGapOfLoss(t *testing.T) {
	for name, c := range map[string]struct {
		output output
		to     record.Offset
		gap    bool
	}{
		"hole":               {output{Loss: 6}, 20, true},
		"earlier hole":       {output{Loss: 7}, 20, false},
		"end, not written":   {output{}, meta.OpenEnd, false},
		"end, 0.3.0":         {output{Incomplete: true}, meta.OpenEnd, true},
		"end, written since": {output{Incomplete: true, Ends: map[uint]outputEnd{0: {}}}, meta.OpenEnd, false},
	} {
		if gap := c.output.gapOf(meta.Loss{Number: 7, Ranges: []meta.LostRange{{From: 10, To: c.to}}}); (gap != "") != c.gap {
			t.Errorf("%s: %q", name, gap)
		}
	}
}

// Goal: the row of a deleted topic outlasts a restore, but does not stay for ever. Method: the clock advances without the topic.
func TestOutputsExpire(t *testing.T) {
	h := sourceHistory{outputs: map[outputKey]*output{{0, "gone"}: {}, {0, "back"}: {Gone: 1}}}
	table := &placement.Table{Topics: map[string]*placement.Topic{"back": {}}}
	for i, want := range []int{0, 0, 1} {
		now := time.Unix(1, 0).Add(time.Duration(i) * goneOutputTime)
		if rows := h.expireOutputs(table, now, false); len(rows) != want || len(h.outputs) != 2-want {
			t.Errorf("step %d: %v", i, rows)
		}
	}
}

// Goal: a source adopts only the topics that it may have named. Method: a table.
func TestPrefixedTopics(t *testing.T) {
	table := &placement.Table{Topics: map[string]*placement.Topic{"db.t": {}, "db2.t": {}, "db.own": {Internal: true}}}
	for _, c := range []struct {
		key     string
		changes bool
		want    int
	}{{"topic.prefix", true, 1}, {"database", true, 1}, {"topic.prefix", false, 2}, {"database", false, 0}, {"other", true, 0}} {
		if got := prefixedTopics(table, map[string]string{c.key: "db"}, c.changes); len(got) != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// Goal: setting the offsets accepts no later loss. Method: partition 0 has lost its end before that, and partition 1 afterwards.
func TestAcceptanceEndsAtLaterLoss(t *testing.T) {
	o, end := &output{Ends: map[uint]outputEnd{0: {Accepted: true}, 1: {Accepted: true}}}, []meta.LostRange{{To: meta.OpenEnd}}
	w := writer{sourceHistory: sourceHistory{acceptedLoss: 1}}
	err := w.checkLosses(o, []meta.Loss{{Number: 1, Ranges: end}, {Number: 2, Partition: 1, Ranges: end}})
	if err != nil || !o.Ends[0].Accepted || o.Ends[1].Accepted {
		t.Error(o.Ends, err)
	}
}

// Goal: the record of a power cut stops no source. Method: an output from 0.3.0, which any other lost end stops.
func TestPowerCutIsNoGap(t *testing.T) {
	for cause, want := range map[meta.LossCause]bool{meta.LostByPowerCut: false, meta.LostByRecover: true} {
		l := meta.Loss{Number: 1, Cause: cause, Ranges: []meta.LostRange{{To: meta.OpenEnd}}}
		if gap := (&output{Incomplete: true}).gapOf(l); (gap != "") != want {
			t.Errorf("%s: the gap is %q", cause, gap)
		}
	}
}

// Goal: a bound covers the rest of its leader epoch, and no more. Method: a table.
func TestBoundary(t *testing.T) {
	for from, want := range map[record.Offset]record.Offset{0: 0, 1: 50, 50: 50, 51: 150, 151: 300, 400: 400} {
		if got, err := logWithEpochs(0, 2, 0, 3, 50, 1003, 150).Boundary(from); got != want || err != nil {
			t.Errorf("from %d: %d, %v", from, got, err)
		}
	}
}

// Goal: retention does not shorten a bound, nor extend it to a later epoch. Method: the log starts at 50, in epoch 3.
func TestBoundAfterRetention(t *testing.T) {
	for epoch, want := range map[record.Epoch]record.Offset{2: 50, 3: 150} {
		if got, err := (sentBound{sent: 10, sentEpoch: epoch}).endIn(logWithEpochs(50, 3, 50, 4, 150)); got != want || err != nil {
			t.Errorf("epoch %d: %d, %v", epoch, got, err)
		}
	}
}

// Goal: a receipt outlasts only a setting of the same offset, and its lasting part any but that of the start.
func TestAcceptedReceipt(t *testing.T) {
	topic := &placement.Topic{Name: "t", ID: record.TopicID{1}}
	n := (&part{topic: topic, lineage: lineage{leaderEpoch: 2, cluster: crc32.ChecksumIEEE([]byte("c"))}}).lineageNote()
	n.receipt = history.Accepted("head.roster", 200)
	for offset, want := range map[record.Offset]string{200: n.receipt, 20: ".roster", 0: ""} {
		p := part{topic: topic, stored: broker.CommitOffset{Offset: offset, Metadata: n.String()}}
		if err := p.locate(logWithEpochs(0, 2, 0), "c", time.Now()); err != nil || p.receipt != want {
			t.Errorf("at %d: %q, %v", offset, p.receipt, err)
		}
	}
}

// Goal: the notes of filtered, rekeyed and deleted records keep their meaning. Method: the samples of their first formats.
func TestStoredOvertakenNote(t *testing.T) {
	for name, isRekeyed := range map[string]bool{"connector-overtaken-1.txt": false, "connector-rekeyed-1.txt": true} {
		sample, err := os.ReadFile("../../../tests/stored/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		metadata := strings.TrimSpace(string(sample))
		n, ours := noteOf(broker.CommitOffset{Offset: 7, Metadata: metadata})
		if !ours || !n.overtaken || !n.filtered || n.rekeyed != isRekeyed || n.String() != metadata {
			t.Error(name, n)
		}
	}
}

// Goal: a sink that goes back to a fork notes the records after it that are gone, and one with receipts keeps warning of them.
func TestRecordsAfterForkAreGone(t *testing.T) {
	topic := &placement.Topic{Name: "t", ID: record.TopicID{1}}
	for _, c := range []struct {
		start, missed record.Offset
		receipt       string
		overtaken     bool
	}{{20, 0, "r", false}, {30, 30, "r", true}, {30, 0, "", false}, {50, 50, "r", true}, {50, 50, "", false}} {
		n := note{1, topic.ID.String(), 1, 60, lineage{leaderEpoch: 2, receipt: c.receipt}}
		p, l := part{topic: topic, stored: broker.CommitOffset{Offset: 60, Metadata: n.String()}}, logWithEpochs(0, 2, 0, 1002, 30)
		l.Start = c.start
		if err := p.locate(l, "", time.Now()); err != nil || p.missed != c.missed || p.overtaken != c.overtaken {
			t.Errorf("%+v: missed %d, overtaken %v, %v", c, p.missed, p.overtaken, err)
		}
	}
	n, drained := note{1, topic.ID.String(), 1, 60, lineage{leaderEpoch: 2, receipt: "r"}}, logWithEpochs(0, 2, 0, 1002, 60)
	drained.Start, drained.End = 60, 60
	p := part{topic: topic, stored: broker.CommitOffset{Offset: 60, Metadata: n.String()}}
	if err := p.locate(drained, "", time.Now()); err != nil || !p.hasForked || !p.overtaken {
		t.Errorf("in a log that may have grown to the offset and then expired: forked %v, overtaken %v, %v", p.hasForked, p.overtaken, err)
	}
}

// Goal: the copy of a receipt serves after a tool has set the offset, but neither after a reset nor for another topic of that name.
func TestCopiedReceipt(t *testing.T) {
	topic := &placement.Topic{Name: "t", ID: record.TopicID{1}}
	copied := (&part{topic: topic, lineage: lineage{leaderEpoch: 2, cluster: crc32.ChecksumIEEE([]byte("c"))}}).lineageNote()
	copied.receipt = ".roster"
	for _, c := range []struct {
		topic  *placement.Topic
		offset record.Offset
		want   string
	}{{topic, 20, ".roster"}, {topic, 0, ""}, {topic, -1, ""}, {&placement.Topic{Name: "t", ID: record.TopicID{2}}, 20, ""}} {
		p := part{topic: c.topic, stored: broker.CommitOffset{Offset: c.offset}, copied: copied}
		if err := p.locate(logWithEpochs(0, 2, 0), "c", time.Now()); err != nil || p.receipt != c.want || p.hasForked {
			t.Errorf("at %d of %v: %q, %v, forked: %v", c.offset, c.topic.ID, p.receipt, err, p.hasForked)
		}
	}
}

// Goal: the longest receipt fits into a note, and the incidents that it displaces are still shown.
func TestIncidentsGiveWayToReceipt(t *testing.T) {
	p := &part{topic: &placement.Topic{}, lineage: lineage{receipt: strings.Repeat("r", history.MaxReceiptBytes)}}
	k, all := &sink{taskEnv: &taskEnv{}, parts: []*part{p}}, map[uint32]incident{}
	k.Task.Now = time.Now
	for i := range uint32(5) {
		all[i] = incident{strings.Repeat("w", 400), time.Now().Unix() - int64(i)}
	}
	p.incidents = encodeIncidents(all)
	k.fitIncidents(p)
	_, hasNewest := k.recentIncidents(p)[0]
	if size := len(k.noteFor(p).String()); size > group.MaxMetadataChars || !hasNewest || len(k.earlierIncidents()) != len(all) {
		t.Errorf("%d characters, %d warnings, the newest is stored: %v", size, len(k.earlierIncidents()), hasNewest)
	}
}

// Goal: a history.GapKeeper learns each cause once, whichever partitions have it.
func TestGapCauses(t *testing.T) {
	a, b := &placement.Topic{Name: "a"}, &placement.Topic{Name: "b"}
	k := &sink{taskEnv: &taskEnv{}, parts: []*part{{topic: a}, {topic: a}, {topic: b}}}
	k.parts[0].overtaken, k.parts[0].lacksDeletes, k.parts[1].hasReturned = true, true, true
	const want = "retention or a trim may have deleted records of topic a before the sink read them; " +
		"tombstones of topic a may have expired before the sink read them"
	if causes := k.gapCauses(k.gapRemedies()); len(causes) != 1 || causes["a"] != want {
		t.Errorf("%q", causes)
	}
}
