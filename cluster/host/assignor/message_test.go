package assignor

import (
	"os"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: copies of a later build read what those of version 1 say, although its JSON has the names of Go's fields. Method: a bid
// and a share that were written then, and are never written again.
func TestVersionOneIsRead(t *testing.T) {
	host := placement.Host{Run: 7, Fingerprint: "f", Workers: 2, Standbys: 1, Leaving: true}
	store := placement.Store{Name: "s", Form: "key-value", Logged: true, Feeds: []string{"in"}}
	subs := []placement.Sub{{Tasks: 1, Inputs: []string{"in"}, Stores: []placement.Store{store}}}
	table := &placement.App{
		Name: "shop", Revision: 4, Subs: subs, Paused: true, Hosts: map[record.MemberID]placement.Host{1: host, 2: host},
		Standbys: map[string][]record.MemberID{"0_0": {2}},
		Tasks: map[string]placement.Task{"0_0": {
			Member: 1, Epoch: 3, Producer: placement.TaskProducer{ID: 9, Epoch: 1}, From: 2, Why: "w", Next: 2, Release: true, Crashes: 1,
		}},
	}
	bid := Bid{Turn: 5, Address: "a:1", Table: table, Floor: 4, Offer: placement.Offer{
		App: "shop", Member: 1, Host: host, Subs: subs, Paused: true, Preparing: true, Gone: true,
		Lives: map[string]placement.Life{"0_0": {Epoch: 3, Released: true, Again: true, Crashes: 1}},
		Rows:  map[string]placement.Rows{"0_0": placement.CurrentRows},
	}}
	share := Share{Turn: 5, Table: table, Addresses: map[record.MemberID]string{1: "a:1"}}
	sample := func(name string) []byte {
		b, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	if got, err := DecodeBid(sample("bid-1")); err != nil || !reflect.DeepEqual(got, bid) {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := DecodeShare(sample("share-1")); err != nil || !reflect.DeepEqual(got, share) {
		t.Errorf("%+v, %v", got, err)
	}
}
