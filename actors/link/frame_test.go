package link

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/mem"
)

// pieces is a connection that brings its bytes in reads of random sizes.
type pieces struct {
	b    []byte
	rand *rand.Rand
}

func (p *pieces) Read(b []byte) (int, error) {
	if len(p.b) == 0 {
		return 0, io.EOF
	}
	n := copy(b[:min(len(b), 1+p.rand.IntN(1<<p.rand.IntN(17)))], p.b)
	p.b = p.b[n:]
	return n, nil
}

func readerOf(b []byte, seed uint64) *frameReader {
	rnd := rand.New(rand.NewPCG(seed, 1))
	r := &frameReader{from: &pieces{b, rnd}}
	r.resize(1+rnd.IntN(4000), 1+rnd.IntN(4000))
	return r
}

func framedAs(kind frameKind, payload []byte) []byte {
	return append(appendFrameHeader(nil, kind, len(payload)), payload...)
}

// randomBatch makes messages and letters of all sizes, and their bytes.
func randomBatch(rnd *rand.Rand) (want batch, b []byte) {
	data := func() []byte {
		b := make([]byte, rnd.IntN(1<<rnd.IntN(16)))
		for i := 0; i < len(b); i += 7 {
			b[i] = byte(rnd.Uint32())
		}
		return b
	}
	var items []item
	for range 1 + rnd.IntN(6) {
		if rnd.IntN(4) == 0 {
			letter := data()
			want.letters, items = append(want.letters, letter), append(items, remoteItemOf(letter))
			continue
		}
		m := raftpb.Message{Type: raftpb.MsgApp, From: rnd.Uint64(), To: rnd.Uint64(), Commit: rnd.Uint64()}
		for range rnd.IntN(4) {
			m.Entries = append(m.Entries, raftpb.Entry{Index: rnd.Uint64(), Data: [][]byte{nil, data(), data()}[rnd.IntN(3)]})
		}
		want.raft, items = append(want.raft, m), append(items, itemOf(&m))
	}
	return want, join(items).Materialize()
}

func same(a, b *batch) bool {
	return slices.EqualFunc(a.raft, b.raft, func(a, b raftpb.Message) bool { return reflect.DeepEqual(a, b) }) &&
		slices.EqualFunc(a.letters, b.letters, bytes.Equal)
}

// Goal: batches come out of frames as they went in, however the bytes arrive, and stay so while later ones are read; a stream that is
// cut yields only whole ones and counts as broken. Method: random batches, reads, buffers and cuts from seeds.
func TestFramesProperty(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var stream []byte
		var want, got []batch
		var ends []int
		for range 1 + rnd.IntN(5) {
			w, b := randomBatch(rnd)
			stream = append(append(stream, framedAs(frameAlive, nil)...), framedAs(frameBatch, b)...)
			want, ends = append(want, w), append(ends, len(stream))
		}
		if seed%2 == 1 {
			stream = stream[:rnd.IntN(len(stream))]
			whole, _ := slices.BinarySearch(ends, len(stream)+1)
			want = want[:whole]
		}
		r, d := readerOf(stream, seed), new(decoder)
		for {
			kind, err := r.next(1 << 20)
			if err == nil && kind == frameBatch {
				var b *batch
				if b, err = d.read(r); err == nil {
					got = append(got, batch{raft: slices.Clone(b.raft), letters: slices.Clone(b.letters)})
				}
			}
			if err != nil {
				break
			}
		}
		if !slices.EqualFunc(got, want, func(a, b batch) bool { return same(&a, &b) }) || !errors.Is(r.broken, errClosed) {
			t.Fatalf("seed %d: %d batches for %d, or other ones; broken: %v", seed, len(got), len(want), r.broken)
		}
	}
}

// Goal: whatever comes on a framed lane, reading it ends, no frame exceeds its limit, and a batch reads as it does from memory.
// Method: frames as they are made here, changed by the fuzzer.
func FuzzFrames(f *testing.F) {
	const maxBatch = 2 * maxPlainBytes
	all := slices.Concat(framedAs(frameAlive, nil), framedAs(frameTaken, []byte{0, 0, 1, 0}), framedAs(frameEnd, []byte("why")))
	for _, m := range samples() {
		all = append(all, framedAs(frameBatch, join([]item{itemOf(&m), remoteItemOf([]byte("letter"))}).Materialize())...)
		f.Add(all, uint64(len(all)))
	}
	f.Add(appendFrameHeader(nil, frameBatch, maxBatch+1), uint64(0))
	f.Fuzz(func(t *testing.T, b []byte, seed uint64) {
		r, d := readerOf(b, seed), new(decoder)
		for {
			kind, err := r.next(maxBatch)
			if err != nil {
				return
			}
			size := r.Remaining()
			if size > maxBatch || kind != frameBatch && size > maxPlainBytes {
				t.Fatalf("a frame of kind %#x has %d bytes", kind, size)
			}
			b = b[frameHeaderBytes:]
			payload := b[:min(size, len(b))]
			b = b[len(payload):]
			if kind != frameBatch {
				got, err := r.waitToRedial()
				if (err == nil) != (len(payload) == size) || err == nil && !bytes.Equal(got, payload) {
					t.Fatalf("%x became %x: %v", payload, got, err)
				}
				continue
			}
			got, err := d.read(r)
			want, bad := new(decoder).decode(mem.BufferSlice{mem.SliceBuffer(payload)})
			if (err == nil) != (bad == nil && len(payload) == size) || err == nil && !same(got, want) {
				t.Fatalf("%+v, %v from the socket; %+v, %v from memory", got, err, want, bad)
			}
			if err != nil {
				return
			}
		}
	})
}

// recorded is a connection that keeps its writes instead of sending them, once it is told to.
type recorded struct {
	net.Conn
	keeps  bool
	writes [][]byte
}

func (r *recorded) Write(b []byte) (int, error) {
	if !r.keeps {
		return r.Conn.Write(b)
	}
	r.writes = append(r.writes, bytes.Clone(b))
	return len(b), nil
}

// Goal: under TLS a full batch is one write of full records. Method: look at what reaches the connection, for entries of many sizes.
func TestOneWriteOfFullRecords(t *testing.T) {
	secrets, err := NewSecrets([]byte("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	shaken := make(chan error, 1)
	go func() { shaken <- tls.Server(far, secrets.config()).Handshake() }()
	below := &recorded{Conn: near}
	s := newSocket(below)
	through, err := secrets.beginLane(s, "")
	if err := errors.Join(err, <-shaken); err != nil {
		t.Fatal(err)
	}
	c := newLaneConn(s, through)
	defer c.close()
	below.keeps = true
	var items []item
	for _, n := range []int{100, recordBytes, 5000, 3 * recordBytes, 1, 970_000} {
		items = append(items, remoteItemOf(make([]byte, n)))
	}
	all := join(items)
	if err := c.writeBatch(all, all.Len()); err != nil || len(below.writes) != 1 {
		t.Fatalf("%d writes: %v", len(below.writes), err)
	}
	records := 0
	for b := below.writes[0]; len(b) > 0; b = b[5+binary.BigEndian.Uint16(b[3:]):] {
		records++
	}
	if want := (frameHeaderBytes + all.Len() + recordBytes - 1) / recordBytes; records != want {
		t.Errorf("%d records, want %d", records, want)
	}
}

// Goal: a second Done of a message does not give back the room of a later one, which has the same held. Method: release twice, with
// a hold between.
func TestLateRelease(t *testing.T) {
	w := newWindow(10)
	first, _ := w.hold(4)
	first.release()
	second, _ := w.hold(7)
	first.release()
	if _, ok := w.hold(4); ok || second.held != first.held {
		t.Errorf("%d bytes are used; reused: %t", w.used, second.held == first.held)
	}
	if second.release(); w.used != 0 {
		t.Errorf("%d bytes are left", w.used)
	}
}
