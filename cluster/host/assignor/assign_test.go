package assignor

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func bidOf(m record.MemberID, table *placement.App) Bid {
	b := Bid{Turn: 7, Table: table, Offer: placement.Offer{App: "shop", Member: m, Subs: shop, Host: placement.Host{Run: 9, Workers: 1}}}
	if table != nil {
		b.Floor = table.Revision
	}
	return b
}

func assign(generation int32, bids ...Bid) []Assigned {
	var entries []Entry
	for i, b := range bids {
		entries = append(entries, Entry{fmt.Sprint(i), b.Encode()})
	}
	return Assign("shop", generation, entries)
}

// Goal: another topology is rejected beside one that runs and waits beside one that ends; what cannot be read, and a second copy
// of an id, disturb nobody else. Method: each beside a host with all tasks.
func TestWhoIsRefused(t *testing.T) {
	table := assign(1, bidOf(5, nil))[0].Share.Table
	runs, other := bidOf(5, table), bidOf(1, nil)
	ends := runs
	ends.Offer.Host.Leaving, other.Offer.Subs = true, shop[:1]
	for want, c := range map[string]struct {
		first Bid
		comes []byte
		code  fault.Code
	}{
		"store stock is missing":     {runs, other.Encode(), fault.PolicyViolation},
		"may still run":              {ends, other.Encode(), fault.RebalanceInProgress},
		"has the id of this one":     {runs, bidOf(5, nil).Encode(), fault.PolicyViolation},
		"no host of tasks":           {runs, []byte("range"), fault.InvalidRequest},
		"stop all copies before you": {runs, []byte("MST\x02"), fault.InvalidRequest},
	} {
		got := Assign("shop", 2, []Entry{{"a", c.first.Encode()}, {"b", c.comes}})
		if r := got[1].Share.Refusal; r == nil || fault.CodeOf(r.Err()) != c.code || !strings.Contains(r.Err().Error(), want) {
			t.Errorf("%s: %+v", want, r)
		}
		if is := got[0].Share.Table; is == nil || !reflect.DeepEqual(is.Tasks, table.Tasks) {
			t.Errorf("%s: the one that runs gets %+v", want, got[0].Share)
		}
	}
}

// Goal: epochs go on where generations begin again, and a host without a table gets new task attempts. Method: one that was
// thrown out.
func TestEpochsOutliveGenerations(t *testing.T) {
	table := assign(50, bidOf(1, nil), bidOf(2, nil))[0].Share.Table
	back := bidOf(2, nil)
	back.Floor = 50
	for name, task := range assign(1, bidOf(1, table), back)[0].Share.Table.Tasks {
		if want := map[record.MemberID]uint64{1: 50, 2: 51}[task.Member]; task.Epoch != want {
			t.Errorf("task %s: %+v", name, task)
		}
	}
}

// Goal: a host whose join is late keeps its task attempts: Kafka keeps a static member in the group, and shows the leader its bid
// of before.
// Method: that is a first bid, which has no table.
func TestBidOfBefore(t *testing.T) {
	first := bidOf(2, nil)
	table := assign(4, bidOf(1, nil), first)[0].Share.Table
	if is := assign(5, bidOf(1, table), first)[0].Share.Table; !reflect.DeepEqual(is.Tasks, table.Tasks) {
		t.Errorf("the lives were %+v, and are %+v", table.Tasks, is.Tasks)
	}
}

// Goal: a host gives its tasks up as soon as it hears that a member of the cluster runs its application, whose coordinator goes on
// answering its heartbeats. Method: refuse the join of one that has a table.
func TestShutOutWithATable(t *testing.T) {
	m, now := NewMember(Config{App: "shop", Self: 1, Session: session, Patience: session}), time.Unix(1000, 0)
	bid := m.Step(now, bidOf(1, nil).Offer).Join.Bid
	share := m.Step(now, Joined{Who: Who{"a", 1}, Entries: []Entry{{"a", bid.Encode()}}}).Sync.Assigned[0].Share
	m.Step(now, Synced{Assigned: true, Share: share.Encode()})
	if e := m.Step(now, HeartbeatResponse{fault.RebalanceInProgress}); e.Join == nil || len(m.Standing().Table.Tasks) == 0 {
		t.Fatalf("%+v, %+v", e, m.Standing())
	}
	if m.Step(now, Joined{Err: fault.InconsistentGroupProtocol}); len(m.Standing().Table.Tasks) > 0 {
		t.Errorf("it keeps %+v", m.Standing().Table.Tasks)
	}
}

// Goal: only the task attempt that the table has may commit. Method: ask for it, for others, and during a sync.
func TestMayCommit(t *testing.T) {
	s := Standing{Self: 1, Table: assign(4, bidOf(1, nil), bidOf(2, nil))[0].Share.Table}
	own, other := Partitions(s.Table, 1)["by-item"][0], Partitions(s.Table, 2)["by-item"][0]
	if err := s.MayCommit("by-item", own, 4); err != nil {
		t.Error(err)
	}
	for _, err := range []error{s.MayCommit("by-item", own, 3), s.MayCommit("by-item", other, 4), s.MayCommit("none", own, 4)} {
		if !errors.Is(err, fault.IllegalGeneration) {
			t.Errorf("got %v", err)
		}
	}
	if s.Syncing = true; !fault.CodeOf(s.MayCommit("by-item", own, 4)).Retryable() {
		t.Error("a commit during a sync is not told to come again")
	}
}

// Goal: a group that is somebody else's is tried for a while, and then ends the application with a reason, as does a leader that
// is none of ours. Method: answer every join so.
func TestGroupOfOthers(t *testing.T) {
	for want, answers := range map[string][]any{
		"a node of the cluster runs":        {Joined{Err: fault.InconsistentGroupProtocol}},
		"is not a copy of this application": {Joined{Who: Who{"a", 1}}, Synced{Assigned: true}},
		"has the id of this one":            {Joined{Err: fault.FencedInstanceID}},
	} {
		m, began := NewMember(Config{App: "shop", Self: 1, Session: session, Patience: session}), time.Unix(1000, 0)
		now, err := began, error(fault.RequestTimedOut)
		for ; errors.Is(err, fault.RequestTimedOut) && now.Sub(began) < time.Minute; now = now.Add(holdOffer) {
			for _, in := range append(append([]any{bidOf(1, nil).Offer}, answers...), Timeout{}) {
				if e := m.Step(now, in); e.Answer != nil {
					err = e.Answer.Err
				}
			}
		}
		waited := now.Sub(began) >= session
		if !errors.Is(err, fault.PolicyViolation) || !strings.Contains(err.Error(), want) ||
			waited != errors.Is(err, fault.InconsistentGroupProtocol) {
			t.Errorf("%s: after %s: %v", want, now.Sub(began), err)
		}
	}
}

// Goal: what a coordinator stores of a large group fits into a record of a megabyte. Method: 20 copies, 1,000 tasks with standbys.
func TestLargeGroup(t *testing.T) {
	var table *placement.App
	var bids []Bid
	var shares []Assigned
	for generation := range int32(2) {
		bids = nil
		for m := range record.MemberID(20) {
			b := bidOf(99_999_999_999_999-m*4_321_987_654_321, table)
			b.Offer.Subs = []placement.Sub{{Tasks: 1000, Inputs: shop[1].Inputs, Stores: shop[1].Stores}}
			bids = append(bids, b)
		}
		shares = assign(generation+1, bids...)
		table = shares[0].Share.Table
	}
	if size := len(bids) * (len(bids[0].Encode()) + len(shares[0].Share.Encode())); size > 800<<10 || len(table.Standbys) != 1000 {
		t.Errorf("%d bytes, %d standbys", size, len(table.Standbys))
	} else {
		t.Log(size, "bytes")
	}
}

func deflated(text string) []byte {
	b := bytes.NewBufferString("MST\x01")
	w, _ := flate.NewWriter(b, flate.NoCompression)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.Bytes()
}

// What a build of version 1 says.
const (
	subsText  = `[{"Tasks":1,"Inputs":["a"],"Stores":[{"Name":"s","Form":"f","Logged":true,"Feeds":["a"]}]}]`
	hostText  = `{"Run":9,"Fingerprint":"x","Workers":2,"Standbys":1,"Leaving":true}`
	tableText = `{"Name":"shop","Tasks":{"0_0":{"Member":1,"Epoch":3,"Producer":{"ID":0,"Epoch":0,"Former":0},"From":2,"Why":"w",` +
		`"Next":2,"Release":true,"Crashes":1}},"Revision":4,"Hosts":{"1":` + hostText + `},"Subs":` + subsText +
		`,"Standbys":{"0_0":[2]},"Paused":false}`
	bidText = `{"Turn":7,"Offer":{"App":"shop","Member":1,"Host":` + hostText + `,"Subs":` + subsText +
		`,"Lives":{"0_0":{"Epoch":3,"Released":true,"Again":true,"Crashes":1}},"Rows":{"0_0":2},"Paused":false,"Preparing":true,` +
		`"Gone":false},"Address":"h:1","Table":` + tableText + `,"Floor":4}`
	shareText = `{"Turn":7,"Table":` + tableText + `,"Addresses":{"1":"h:1"},"Refusal":null}`
)

// Goal: copies of different builds understand each other. Method: what version 1 says is read and said again without a loss; more
// may be said.
func TestWords(t *testing.T) {
	bid, bidErr := DecodeBid(deflated(bidText))
	share, shareErr := DecodeShare(deflated(shareText))
	if err := errors.Join(bidErr, shareErr); err != nil {
		t.Fatal(err)
	}
	for was, again := range map[string][]byte{bidText: bid.Encode(), shareText: share.Encode()} {
		is, _ := io.ReadAll(flate.NewReader(bytes.NewReader(again[4:])))
		for word := range strings.FieldsFuncSeq(was, func(r rune) bool { return strings.ContainsRune("{},", r) }) {
			if !bytes.Contains(is, []byte(word)) {
				t.Errorf("%s is not in %s", word, is)
			}
		}
	}
	for from, to := range map[string]string{
		`"0_0":{"Member"`: `"x":{"Member"`, `"Tasks":1`: `"Tasks":10001`, `"Crashes":1`: `"Crashes":-1`, `"Floor":4`: `"Floor":3`,
		`"Run":9`: `"Run":0`, `{"Turn"`: strings.Repeat(" ", maxJSONBytes) + `{"Turn"`,
	} {
		if _, err := DecodeBid(deflated(strings.Replace(bidText, from, to, 1))); err == nil {
			t.Errorf("a bid is taken with another %s", from)
		}
	}
}

// Goal: no bytes make a leader or a member panic, and what a leader says can be read. Method: as they are, and as JSON.
func FuzzMessages(f *testing.F) {
	f.Add([]byte(bidText))
	f.Add([]byte(strings.NewReplacer(`"Preparing":true`, `"Preparing":false`, `"Leaving":true`, `"Leaving":false`).Replace(bidText)))
	f.Add([]byte(shareText))
	f.Add(bidOf(1, nil).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, b := range [][]byte{b, deflated(string(b))} {
			if s, err := DecodeShare(b); err == nil && s.Table != nil {
				needsRebalance(withProducers(s.Table, 1), bidOf(1, nil).Offer)
			}
			entries := []Entry{{"a", b}, {"b", bidOf(2, nil).Encode()}}
			for _, a := range append(Assign("shop", 5, entries), Assign("shop", 5, entries[:1])...) {
				if _, err := DecodeShare(a.Share.Encode()); err != nil {
					t.Fatalf("%+v: %v", a.Share, err)
				}
			}
		}
	})
}

// Goal: a requested pause gets into the table, and reaches a new host; an old request does not undo a resume. Method: the leader is
// shown the subscription with the request a second time, as for a frozen static member.
func TestPauseIsInTheTable(t *testing.T) {
	table := assign(1, bidOf(1, nil), bidOf(2, nil))[0].Share.Table
	asks := func(m record.MemberID, paused bool) Bid {
		b := bidOf(m, table)
		b.Pause = &paused
		return b
	}
	frozen := asks(1, true)
	for i, step := range []struct {
		bids func() []Bid
		want bool
	}{
		{func() []Bid { return []Bid{bidOf(2, table)} }, true},
		{func() []Bid { return []Bid{bidOf(3, nil), bidOf(2, table)} }, true},
		{func() []Bid { return []Bid{asks(2, false)} }, false},
		{func() []Bid { return []Bid{bidOf(2, table)} }, false},
	} {
		if table = assign(int32(i+2), append(step.bids(), frozen)...)[0].Share.Table; table.Paused != step.want {
			t.Errorf("step %d: paused is %t", i, table.Paused)
		}
	}
}
