package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/millstream-io/millstream/proto/fault"
)

// raw is a record of the given fields after its length, which is the right one.
func raw(fields ...[]byte) []byte {
	var body []byte
	for _, f := range fields {
		body = append(body, f...)
	}
	return append(binary.AppendVarint(nil, int64(len(body))), body...)
}

// Goal: every kind of damage to a record is found under every codec, and nothing else. Method: batches of two
// records, of which the second is made by hand: good ones, and one for each thing that can be wrong.
func TestChecker(t *testing.T) {
	v := func(n int64) []byte { return binary.AppendVarint(nil, n) }
	zero, null := v(0), v(-1)
	first := raw(zero, zero, zero, null, v(3), []byte("abc"), zero)
	header := func(key, value []byte) []byte { return append(key, value...) }
	good := map[string][]byte{
		"good":        raw(zero, zero, v(1), v(1), []byte("k"), v(3), []byte("abc"), zero),
		"nulls":       raw(zero, zero, v(1), null, null, zero),
		"attributes":  raw([]byte{0xff}, zero, v(1), null, null, zero),
		"long number": raw(zero, zero, []byte{0x82, 0x80, 0x80, 0x00}, null, null, zero),
		"headers":     raw(zero, zero, v(1), null, null, v(2), header(v(0), null), header(append(v(1), 'h'), v(0))),
	}
	bad := map[string][]byte{
		"length too long":           append(v(99), raw(zero, zero, v(1), null, null, zero)[1:]...),
		"length too short":          append(v(6), raw(zero, zero, v(1), null, v(1), []byte("a"), zero)[1:]...),
		"length below the least":    append(v(3), 0, 0, 2),
		"negative length":           append(v(-7), raw(zero, zero, v(1), null, null, zero)[1:]...),
		"no end of a varint":        []byte{0xff, 0xff, 0xff},
		"varint of 70 bits":         raw(zero, bytes.Repeat([]byte{0xff}, 10), v(1), null, null, zero),
		"number again":              raw(zero, zero, v(0), null, null, zero),
		"number with a gap":         raw(zero, zero, v(2), null, null, zero),
		"number below 0":            raw(zero, zero, v(-1), null, null, zero),
		"key beyond the record":     raw(zero, zero, v(1), v(50), null, zero),
		"key of length -2":          raw(zero, zero, v(1), v(-2), null, zero),
		"value beyond the record":   raw(zero, zero, v(1), null, v(2), zero),
		"value of 2⁶³ bytes":        raw(zero, zero, v(1), null, v(math.MaxInt64), zero),
		"bytes behind the headers":  raw(zero, zero, v(1), null, null, zero, zero),
		"no headers":                raw(zero, zero, v(1), null, v(1), zero),
		"more headers than bytes":   raw(zero, zero, v(1), null, null, v(9), header(v(0), null)),
		"fewer headers":             raw(zero, zero, v(1), null, null, v(1), header(v(0), null), header(v(0), null)),
		"negative count of headers": raw(zero, zero, v(1), null, null, v(-1)),
		"header without a key":      raw(zero, zero, v(1), null, null, v(1), header(null, null)),
		"header value cut short":    raw(zero, zero, v(1), null, null, v(1), header(v(0), v(4))),
		"one record fewer":          nil,
		"one record more":           append(raw(zero, zero, v(1), null, null, zero), raw(zero, zero, v(2), null, null, zero)...),
	}
	check := func(name string, second []byte, code fault.Code) {
		var checker Checker
		for _, codec := range allCodecs {
			records := append(append([]byte(nil), first...), second...)
			if codec != CodecNone {
				var err error
				if records, err = compress(codec, nil, records); err != nil {
					t.Fatal(err)
				}
			}
			_, err := checker.Check(repack(build(t, CodecNone, 0, sample(2)), codec, records), 0)
			if code == fault.None && err != nil || code != fault.None && !errors.Is(err, code) {
				t.Errorf("%s, %s: %v, want %v", name, codec, err, code)
			}
		}
	}
	for name, second := range good {
		check(name, second, fault.None)
	}
	for name, second := range bad {
		check(name, second, fault.CorruptRecord)
	}
}

// Goal: what a walk tells of times and keys is right, and a checker that is used again has forgotten the
// batch before. Method: samples of all codecs with one checker; timestamps on both sides of none.
func TestCheckerTellsContents(t *testing.T) {
	var c Checker
	for _, codec := range allCodecs {
		for _, n := range []int{1000, 1, 300} {
			rs := sample(n)
			want := Contents{OldestMs: math.MaxInt64, NewestMs: math.MinInt64}
			for i := range rs {
				if i%3 == 1 {
					rs[i].TimestampMs = NoTimestamp
				} else {
					want.OldestMs = min(want.OldestMs, rs[i].TimestampMs)
				}
				want.NewestMs = max(want.NewestMs, rs[i].TimestampMs)
				want.Keyless = want.Keyless || rs[i].Key == nil
			}
			if got, err := c.Check(Batch(build(t, codec, 0, rs)), 0); err != nil || got != want {
				t.Errorf("%s, %d records: %+v, %v, want %+v", codec, n, got, err, want)
			}
		}
	}
}

// Goal: nothing decompresses beyond the limit, a codec that is none is named as such, and garbage is damage.
// Method: each codec under a limit just below and at what the records take; numbers of codecs that do not
// exist.
func TestCheckerLimits(t *testing.T) {
	var c Checker
	rs := sample(2000)
	size := len(build(t, CodecNone, 0, rs)) - HeaderSize
	for _, codec := range allCodecs[1:] {
		b := Batch(build(t, codec, 0, rs))
		if _, err := c.Check(b, size); err != nil {
			t.Errorf("%s: %v", codec, err)
		}
		if _, err := c.Check(b, size-1); !errors.Is(err, fault.RecordTooLarge) {
			t.Errorf("%s beyond the limit: %v", codec, err)
		}
		copy(b[HeaderSize:], "these are no compressed records, whatever the codec")
		if _, err := c.Check(b, 0); !errors.Is(err, fault.CorruptRecord) {
			t.Errorf("%s of garbage: %v", codec, err)
		}
	}
	for codec := len(allCodecs); codec <= codecMask; codec++ {
		b := Batch(build(t, CodecNone, 0, rs))
		binary.BigEndian.PutUint16(b[atAttributes:], uint16(codec))
		if _, err := c.Check(b, 0); !errors.Is(err, fault.UnsupportedCompression) {
			t.Errorf("codec %d: %v", codec, err)
		}
	}
}

// Goal: zstd's highest levels, which name a window of up to 128 MiB for the smallest batch, are read, within
// the limit. Method: frames of such windows without their size in front, as streams write them.
func TestWideWindows(t *testing.T) {
	rs := sample(2000)
	plain := Batch(build(t, CodecNone, 0, rs))
	size := len(plain) - HeaderSize
	for _, window := range []int{1 << 20, 64 << 20, 128 << 20} {
		var out appender
		w, err := zstd.NewWriter(&out, zstd.WithWindowSize(window), zstd.WithEncoderConcurrency(1),
			zstd.WithLowerEncoderMem(true))
		if err != nil {
			t.Fatal(err)
		}
		for rest := plain[HeaderSize:]; len(rest) > 0 && err == nil; rest = rest[min(len(rest), 999):] {
			_, err = w.Write(rest[:min(len(rest), 999)])
		}
		if err = errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		b := repack(plain, CodecZstd, out.b)
		compare(t, b, rs)
		if _, err := new(Checker).Check(b, size); err != nil {
			t.Errorf("window %d: %v", window, err)
		}
		if _, err := new(Checker).Check(b, size-1); !errors.Is(err, fault.RecordTooLarge) {
			t.Errorf("window %d, beyond the limit: %v", window, err)
		}
	}
}
