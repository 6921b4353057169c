package group

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// sampleGroup has every field of Kafka's records.
func sampleGroup(kind Kind) *managedGroup {
	id, s := record.TopicID{1}, newManagedGroup(kind)
	p := func(n record.Partition) record.TopicPartition { return record.TopicPartition{Topic: id, Partition: n} }
	s.epoch, s.topicsHash, s.targetEpoch = 7, 99, 6
	s.members["m"] = &managedMember{
		id: "m", epoch: 5, previousEpoch: 4,
		target: partitionSet{p(0): 0, p(1): 0}, assigned: partitionSet{p(0): 3, p(1): 5}, revoking: partitionSet{p(2): 4},
		profile: profile{
			instance: "i", rack: "r", clientID: "c", clientHost: "/h", topics: []string{"t"}, subscriber: subscriber{pattern: "t.*"},
			assignor: "range", rebalance: 2 * time.Second, session: time.Second, protocols: []Protocol{{"p", []byte{1, 2}}},
		},
	}
	s.matches["t.*"] = patternMatch{topics: []string{"t"}, version: 8, atMs: 9}
	s.shareTopics[id] = &shareTopic{name: "t", ready: 2, planned: 3}
	return s
}

// kafkaRows returns the keys and values that Kafka 4.4's record classes encode for the contents of sampleGroup.
func kafkaRows(t testing.TB) (rows [][2][]byte) {
	text, err := os.ReadFile("testdata/kafka_rows.txt")
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		key, _ := hex.DecodeString(fields[1])
		value, _ := hex.DecodeString(fields[2])
		rows = append(rows, [2][]byte{key, value})
	}
	if len(rows) != 12 {
		t.Fatalf("%d rows: %v", len(rows), err)
	}
	return rows
}

// reencode decodes a row and encodes it again; it returns nil for one that is rejected.
func reencode(key, value []byte) []byte {
	k, err := decodeKey(key)
	s := newManagedGroup(k.managed.kind)
	if err != nil || !k.isManaged() || s.decode(k.managed, value) != nil {
		return nil
	}
	return s.encode(k.managed)
}

// Goal: the rows of managed groups are Kafka's. Method: byte for byte against Kafka's encoding, in both directions.
func TestManagedRowsAreKafkas(t *testing.T) {
	for _, row := range kafkaRows(t) {
		k, err := decodeKey(row[0])
		if err != nil || !bytes.Equal(k.managed.encode("g"), row[0]) {
			t.Fatalf("key %x: %+v, %v", row[0], k, err)
		}
		for _, got := range [][]byte{sampleGroup(k.managed.kind).encode(k.managed), reencode(row[0], row[1])} {
			if !bytes.Equal(got, row[1]) {
				t.Errorf("key %x:\n got %x\nwant %x", row[0], got, row[1])
			}
		}
	}
}

func checkReencoding(t *testing.T, key, value []byte) {
	if once := reencode(key, value); once != nil && !bytes.Equal(reencode(key, once), once) {
		t.Fatalf("key %x: %x became %x, and then %x", key, value, once, reencode(key, once))
	}
}

// Goal: a damaged row is rejected, or reads as one that can be written. Method: every truncation, and seeded changes of bytes.
func TestDamagedManagedRows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, row := range kafkaRows(t) {
		for n := range row[1] {
			if reencode(row[0], row[1][:n]) != nil {
				t.Errorf("key %x: %d bytes of its value were accepted", row[0], n)
			}
			for range 8 {
				changed := slices.Clone(row[1])
				changed[n] = byte(r.IntN(256) >> r.IntN(8))
				checkReencoding(t, row[0], changed)
			}
		}
	}
}

// FuzzManagedRow: any row is rejected or can be written again, and no bytes make the decoders for classic members panic.
func FuzzManagedRow(f *testing.F) {
	for _, row := range kafkaRows(f) {
		f.Add(row[0], row[1])
	}
	f.Add([]byte{}, subscriptionTo("t"))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		checkReencoding(t, key, value)
		decodeSubscription(value)
		decodeAssignment(value)
	})
}
