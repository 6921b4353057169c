package encrypted

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

func expect(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func setKeys(t testing.TB, f *KeyFile, keys ...Key) *KeyFile {
	var text []byte
	for _, k := range keys {
		text = append(text, k.Line()...)
	}
	expect(t, os.WriteFile(f.path, text, 0o600), nil)
	return f
}

func with(t testing.TB, keys ...Key) Options {
	return Options{Keys: setKeys(t, NewKeyFile(filepath.Join(t.TempDir(), "keys")), keys...)}
}

func put(t testing.TB, s objectstore.Store, name string, data []byte) {
	t.Helper()
	expect(t, objectstore.PutBytes(t.Context(), s, name, data), nil)
}

func get(t testing.TB, s objectstore.Store, name string, want error) []byte {
	t.Helper()
	data, err := objectstore.GetBytes(t.Context(), s, name, 1<<30)
	expect(t, err, want)
	return data
}

// Goal: the wrapper is a store, with and without keys. Method: the contract.
func TestContract(t *testing.T) {
	for _, o := range []Options{{}, with(t, NewKey())} {
		objectstoretest.Contract(t, objectstoretest.Scale{ObjectBytes: (requestChunks + 1) * chunkBytes, Objects: 20},
			func(*testing.T) objectstore.Store { return o.Wrap(&objectstoretest.Memory{}) })
	}
}

// Goal: any range is right, also after another process has replaced the object. Method: seeded sizes and ranges around chunks' ends.
func TestRanges(t *testing.T) {
	rng, o, inner := rand.New(rand.NewPCG(1, 2)), with(t, NewKey()), &objectstoretest.Memory{}
	near := func() int { return max(0, rng.IntN(4)*chunkBytes+[]int{-17, -16, -1, 0, 0, 1, 16, 999}[rng.IntN(8)]) }
	reader := o.Wrap(inner)
	for range 100 {
		data := objectstoretest.RandomBytes(near())
		put(t, o.Wrap(inner), "x", data)
		for i := range 10 {
			to, before := min(near(), len(data)), inner.Requests("get")+inner.Requests("stat")
			from := min(near(), to)
			got := make([]byte, to-from)
			expect(t, reader.Get(t.Context(), "x", int64(from), got), nil)
			if requests := inner.Requests("get") + inner.Requests("stat") - before; !bytes.Equal(got, data[from:to]) || i > 0 && requests != 1 {
				t.Fatalf("[%d, %d) of %d bytes differ, or took %d requests", from, to, len(data), requests)
			}
		}
	}
}

// Goal: every change of an object is damage, and never a missing key. Method: flip each byte of a small one, and cut it at each.
func TestEveryByteCounts(t *testing.T) {
	inner := &objectstoretest.Memory{}
	o := with(t, NewKey())
	put(t, o.Wrap(inner), "x", []byte("some records"))
	stored := get(t, inner, "x.enc", nil)
	for i := range stored {
		put(t, inner, "x.enc", stored[:i])
		get(t, o.Wrap(inner), "x", objectstore.ErrDamaged)
		put(t, inner, "x.enc", stored)
		get(t, o.Wrap(inner), "x", nil)
		inner.Damage("x.enc", i)
		get(t, o.Wrap(inner), "x", objectstore.ErrDamaged)
	}
	stored[idAt-1]++
	binary.BigEndian.PutUint32(stored[crcAt:], crc32.ChecksumIEEE(stored[:crcAt]))
	put(t, inner, "x.enc", stored)
	if err := o.Wrap(inner).Get(t.Context(), "x", 0, nil); !strings.Contains(fmt.Sprint(err), "format 2") || mayBeStale(err) {
		t.Errorf("a later format: %v", err)
	}
}

// Goal: without its key, an object is listed and names the key. Method: a store without keys, and one with another.
func TestWithoutTheKey(t *testing.T) {
	ctx, inner, key := t.Context(), &objectstoretest.Memory{}, NewKey()
	put(t, with(t, key).Wrap(inner), "x", []byte("12345"))
	none, other := Options{}.Wrap(inner), with(t, NewKey()).Wrap(inner)
	var listed string
	for o, err := range none.List(ctx, "") {
		listed += fmt.Sprintln(o.Key, o.Size, err)
	}
	_, err := none.Stat(ctx, "x")
	for i, err := range []error{
		err, none.Get(ctx, "x", 0, nil), none.Delete(ctx, "x"), none.Copy(ctx, "y", none, "x"),
		other.Get(ctx, "x", 0, nil), other.Copy(ctx, "y", other, "x"),
	} {
		if !errors.Is(err, objectstore.ErrNoKey) || !strings.Contains(err.Error(), key.ID()) {
			t.Errorf("request %d: %v", i, err)
		}
	}
	if listed != "x 5 <nil>\n" || !slices.Equal(inner.Keys(), []string{"x.enc"}) {
		t.Errorf("it lists %q, and has %q", listed, inner.Keys())
	}
}

// Goal: plaintext is read only if allowed, and is never written. Method: a copy, a closed gate, and a key file that was emptied.
func TestPlaintext(t *testing.T) {
	ctx, inner, o := t.Context(), &objectstoretest.Memory{}, with(t, NewKey())
	put(t, inner, "old", []byte("old"))
	get(t, o.Wrap(inner), "old", objectstore.ErrNoKey)
	o.AllowPlaintext = true
	s := o.Wrap(inner)
	expect(t, errors.Join(s.Copy(ctx, "new", s, "old"), s.Delete(ctx, "old")), nil)
	o.BeforeWrite = func(context.Context) error { return errors.ErrUnsupported }
	expect(t, objectstore.PutBytes(ctx, o.Wrap(inner), "x", nil), errors.ErrUnsupported)
	expect(t, o.Wrap(inner).Copy(ctx, "x", s, "new"), errors.ErrUnsupported)
	setKeys(t, o.Keys)
	expect(t, objectstore.PutBytes(ctx, s, "x", nil), objectstore.ErrNoKey)
	if !slices.Equal(inner.Keys(), []string{"new.enc"}) {
		t.Errorf("the store has %q", inner.Keys())
	}
}

// Goal: a changed file counts at once, except in a pinned store, and a copy is encrypted anew only for another key. Method: rotate.
func TestRotation(t *testing.T) {
	inner, first, second := &objectstoretest.Memory{}, NewKey(), NewKey()
	o := with(t, first)
	s := o.Wrap(inner)
	put(t, s, "x", []byte("x"))
	pinned, _, err := Pin(s)
	setKeys(t, o.Keys, second, first)
	expect(t, errors.Join(err, pinned.Copy(t.Context(), "same", s, "x"), s.Copy(t.Context(), "anew", s, "x")), nil)
	if !bytes.Equal(get(t, inner, "x.enc", nil), get(t, inner, "same.enc", nil)) {
		t.Error("a copy with the same key was not left to the inner store")
	}
	setKeys(t, o.Keys, second)
	get(t, s, "anew", nil)
	get(t, s, "x", objectstore.ErrNoKey)
}

// Goal: a typing error never gives another key, or shows the key. Method: seeded changes of one character.
func TestMistypedKeys(t *testing.T) {
	rng, key := rand.New(rand.NewPCG(3, 4)), Key{[keyBytes]byte(objectstoretest.RandomBytes(keyBytes))}
	for range 2000 {
		line := []byte(key.Line())
		line[rng.IntN(len(line))] = byte(rng.IntN(128))
		keys, err := ParseKeys("# a comment\r\n\n" + string(line))
		if err == nil && !slices.Equal(keys, Keys{key}) || strings.Contains(fmt.Sprint(err), key.Line()[20:28]) {
			t.Fatalf("%q gives %q: %v", line, keys.IDs(), err)
		}
	}
}

// Goal: a file has a key or is rejected. Method: fuzzing.
func FuzzParseKeys(f *testing.F) {
	f.Add(Key{}.Line() + Key{[keyBytes]byte{1}}.Line()[2*idBytes:])
	f.Fuzz(func(t *testing.T, text string) {
		if keys, err := ParseKeys(text); (err == nil) == (len(keys) == 0) {
			t.Fatal(len(keys), err)
		}
	})
}

// Goal: no stored bytes decrypt to anything but what was written. Method: fuzzing.
func FuzzObject(f *testing.F) {
	o, inner := with(f, Key{}), &objectstoretest.Memory{}
	put(f, o.Wrap(inner), "x", []byte("records"))
	f.Add(get(f, inner, "x.enc", nil))
	f.Fuzz(func(t *testing.T, stored []byte) {
		put(t, inner, "x.enc", stored)
		if data, err := objectstore.GetBytes(t.Context(), o.Wrap(inner), "x", 1<<30); err == nil && string(data) != "records" {
			t.Fatalf("it has %q", data)
		}
	})
}
